// The keys and folders right below a prefix, one page at a time.
import {button, card, heading, html, notice, quiet, slot, table} from "./dom.js";
import {bytes, count, plural} from "./format.js";
import {breadcrumbs, href, keyLink, leaseLink, pager, prefixForm} from "./route.js";
import {ask, base64url} from "./session.js";
import {fromBase64, keyName} from "./text.js";
import {watchCard} from "./watch.js";

const isFolder = row => row.count !== undefined;
const ofKey = cell => row => isFolder(row) ? "" : cell(row);

function nameOf(row, prefix) {
  const key = fromBase64(row.key);
  if (!isFolder(row) || row.cut) return keyLink(key, row.cut, prefix.length);
  return html("a", {class: "folder", href: href("keys", {prefix: key})}, keyName(key.slice(prefix.length)));
}

function listing(page, prefix, from) {
  const links = pager("keys", {prefix}, from, page.next && fromBase64(page.next));
  if (!page.rows.length) return [notice(page.spans.length ? "There is no key here." : "You may read no key here."), links];
  return [
    table([
      ["Name", row => nameOf(row, prefix)],
      ["Size", row => isFolder(row) ? plural(row.count, "key") : bytes(row.bytes), "number"],
      ["Version", ofKey(row => count(row.version)), "number"],
      ["Revision", ofKey(row => row.revision), "number"],
      ["Lease", ofKey(row => row.lease !== "0" && leaseLink(row.lease)), "number"],
    ], page.rows),
    html("div", {class: "row spread"}, quiet(`${plural(page.count, "key")} under this prefix, at revision ${page.revision}.`), links),
  ];
}

export function open({parameters: {prefix = "", from = ""}, signal}) {
  const list = slot();
  const fetchPage = () => ask("keys", {prefix: base64url(prefix), from: base64url(from)}, signal);
  const refresh = () => list.load(async () => listing(await fetchPage(), prefix, from));
  async function ranges() {
    const page = await fetchPage();
    if (!page.spans.length) throw new Error("You may read no key here.");
    if (page.has_more_spans) throw new Error("Your permissions here have too many parts. Choose a longer prefix.");
    return page.spans;
  }
  refresh();
  return {
    nodes: [
      heading("Keys", "This member’s copy of the keys that you may read. Nothing can be changed here.",
        prefixForm("keys", prefix), button("Refresh", refresh)),
      watchCard("this prefix", ranges, refresh, signal),
      card(false, breadcrumbs("keys", prefix), list.node),
    ],
  };
}
