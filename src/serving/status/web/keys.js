// The keys and folders right below a prefix, one page at a time.
import {card, heading, html, notice, quiet, table} from "./dom.js";
import {bytes, count, plural} from "./format.js";
import {LIVE, Panel} from "./panel.js";
import {breadcrumbs, href, keyLink, leaseLink, pager, prefixForm} from "./route.js";
import {Failure, ask, base64url} from "./session.js";
import {fromBase64, keyName} from "./text.js";
import {Watch} from "./watch.js";

const isFolder = row => row.count !== undefined;
const ofKey = cell => row => isFolder(row) ? "" : cell(row);

function nameOf(row, prefix) {
  const key = fromBase64(row.key), folderLength = prefix.lastIndexOf("/") + 1;
  if (!isFolder(row) || row.cut) return keyLink(key, row.cut, folderLength);
  return html("a", {class: "folder", href: href("keys", {prefix: key})}, keyName(key.slice(folderLength)));
}

function listing(page, prefix) {
  const links = pager(page.next && fromBase64(page.next));
  if (!page.rows.length) return [notice(page.spans.length ? "There is no key here." : "You may read no key here."), links];
  return [
    table([
      ["Name", row => nameOf(row, prefix)],
      ["Size", row => isFolder(row) ? plural(row.count, "key") : bytes(row.bytes), "number"],
      ["Version", ofKey(row => count(row.version)), "number"],
      ["Revision", ofKey(row => row.revision), "number"],
      ["Lease", ofKey(row => row.lease !== "0" && leaseLink(row.lease)), "number"],
    ], page.rows, row => row.key),
    html("div", {class: "row spread"}, quiet(`${plural(page.count, "key")} under this prefix, at revision ${page.revision}.`), links),
  ];
}

export function open({parameters: {prefix = "", from = ""}, signal}) {
  const fetchPage = () => ask("keys", {prefix: base64url(prefix), from: base64url(from)}, signal);
  const list = new Panel(LIVE, fetchPage, page => listing(page, prefix));
  async function ranges() {
    const page = await fetchPage();
    if (!page.spans.length) throw new Failure(403, {message: "You may read no key here"});
    if (page.has_more_spans) throw new Failure(400, {message: "Your permissions here have too many parts. Choose a longer prefix"});
    return page.spans;
  }
  const watch = new Watch("this prefix", ranges, signal);
  return {
    nodes: [
      heading("Keys", "This member’s copy of the keys that you may read. Nothing can be changed here.", prefixForm("keys", prefix)),
      watch.node,
      card(false, breadcrumbs("keys", prefix), list.node),
    ],
    parts: [list, watch],
  };
}
