// Which prefixes take the space, one level at a time. Each answer walks the index, so nothing polls.
import {bar, button, card, heading, html, notice, quiet, table} from "./dom.js";
import {bytes, count, plural} from "./format.js";
import {COSTLY, Panel} from "./panel.js";
import {breadcrumbs, href, keyLink} from "./route.js";
import {call} from "./session.js";
import {fromBase64, keyName} from "./text.js";

const ROWS_MAX = 50;

// The gateway leaves out zeros, and writes large numbers as strings.
const rowOf = (row = {}) => ({
  prefix: fromBase64(row.prefix), cut: row.cut,
  keys: +(row.keys ?? 0), live: +(row.live_bytes ?? 0), history: +(row.history_bytes ?? 0),
});

function nameOf({prefix, cut}) {
  if (!cut && !prefix.endsWith("/")) return keyLink(prefix);
  return html("a", {class: "folder", href: href("space", {prefix})}, keyName(prefix, cut));
}

function usage(answer) {
  const total = rowOf(answer.total), rows = (answer.rows ?? []).map(rowOf), all = total.live + total.history;
  if (!rows.length) return notice("Nothing is stored under this prefix.");
  return [
    html("div", {class: "row spread"},
      html("p", {class: "figure"}, bytes(all), " ", html("small", {}, `in ${plural(total.keys, "key")}`)),
      html("p", {class: "legend"}, html("span", {}, `Live ${bytes(total.live)}`), " ", html("span", {}, `History ${bytes(total.history)}`))),
    table([
      ["Prefix", nameOf],
      ["Share", row => bar(row.live / all, row.history / all), "share"],
      ["Keys", row => count(row.keys), "number"],
      ["Live", row => bytes(row.live), "number"],
      ["History", row => bytes(row.history), "number"],
    ], rows, row => row.prefix),
    answer.omitted_rows && quiet(`${plural(+answer.omitted_rows, "smaller row")} left out. Browse these keys to reach all.`),
  ];
}

export function open({parameters: {prefix = ""}, signal}) {
  const result = new Panel(COSTLY, () => call("du", {prefix: btoa(prefix), depth: 1, limit: ROWS_MAX}, signal), usage);
  return {
    nodes: [
      heading("Space", "What fills the quota. A compaction frees the history.",
        html("a", {class: "button", href: href("keys", {prefix})}, "Browse these keys"), button("Refresh", result.refresh)),
      card(false, breadcrumbs("space", prefix), result.node),
    ],
    parts: [result],
  };
}
