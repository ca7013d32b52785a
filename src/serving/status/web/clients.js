// Who has loaded this member in the last minute.
import {bar, card, choice, heading, html, notice, quiet, table} from "./dom.js";
import {bytes, count, duration} from "./format.js";
import {LIVE, Panel} from "./panel.js";
import {href} from "./route.js";
import {call} from "./session.js";
import {fromBase64, keyName, visible} from "./text.js";

const ROWS_MAX = 25;
const GROUPS = {client: "Client", prefix: "Prefix", method: "Method"};

// The gateway leaves out zeros, and writes large numbers as strings.
const number = (row, field) => +(row?.[field] ?? 0);

function nameOf(row) {
  const name = fromBase64(row.name);
  if (!name && !row.address) return html("span", {class: "quiet"}, "none");
  return [Boolean(name) && keyName(name, row.cut), " ", row.address && html("span", {class: name ? "quiet" : "key"}, visible(row.address))];
}

function heaviest(by, answer) {
  if (!answer.rows) return notice("No client has called this member in the last minute.");
  const seconds = Math.max(number(answer, "window_ms") / 1000, 1);
  const rate = (field, format) => row => format(number(row, field) / seconds);
  const time = row => [duration(number(row, "cpu_ns") / 1e9), row.missed_cpu_ns &&
    html("small", {}, ` + up to ${duration(number(row, "missed_cpu_ns") / 1e9)}`)];
  return [
    table([
      [GROUPS[by], nameOf],
      ["Share", row => bar(number(row, "cpu_ns") / number(answer.total, "cpu_ns")), "share"],
      ["Processor", time, "number"],
      ["Calls/s", rate("calls", count), "number"],
      ["Written/s", rate("written_bytes", bytes), "number"],
      ["Sent/s", rate("sent_bytes", bytes), "number"],
      ["Watches", row => count(number(row, "watches")), "number"],
      ["Errors", row => count(number(row, "errors")), "number"],
    ], answer.rows),
    quiet(`In the last ${duration(seconds)}: ${count(number(answer.total, "calls"))} calls. Processor time is an estimate.`),
  ];
}

export function open({parameters, signal}) {
  const by = Object.hasOwn(GROUPS, parameters.by) ? parameters.by : "client";
  const result = new Panel(LIVE, () => call("top", {by: by.toUpperCase(), limit: ROWS_MAX}, signal), answer => heaviest(by, answer));
  const options = Object.keys(GROUPS).map(name => [`By ${name}`, href("clients", {by: name}), name === by]);
  return {
    nodes: [heading("Clients", "The heaviest load on this member. Other members have their own clients.", choice("Group", options)),
      card(false, result.node)],
    parts: [result],
  };
}
