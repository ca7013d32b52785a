// Addresses within the page: #/PAGE?NAME=VALUE. Values are byte strings (text.js). A browser never
// sends this part to the server, and no address makes the page show a value.
import {html} from "./dom.js";
import {leaseId} from "./format.js";
import {fromTyped, hex, keyName, toTyped} from "./text.js";

const pack = bytes => bytes.replace(/[^\w./~-]/g, byte => `%${hex(byte.charCodeAt(0), 2)}`);
const unpack = text => text.replace(/[^\0-\x7f]/g, "").replace(/%([0-9a-f]{2})/gi, (_, digits) =>
  String.fromCharCode(parseInt(digits, 16)));

export function href(page, parameters = {}) {
  const pairs = Object.entries(parameters).filter(([, value]) => value).map(([name, value]) => `${name}=${pack(value)}`);
  return `#/${page}${pairs.length ? "?" : ""}${pairs.join("&")}`;
}

export function currentRoute() {
  const [, page, query] = location.hash.match(/^#?\/?([^?]*)\??(.*)$/);
  const pairs = query.split("&").map(pair => pair.match(/^([^=]*)=?(.*)$/));
  return {page, parameters: Object.fromEntries(pairs.map(([, name, value]) => [name, unpack(value)]))};
}

// The server cuts very long keys, and a cut key cannot be opened. `skip` bytes of the name are not shown.
export function keyLink(key, isCut, skip = 0) {
  const name = keyName(key.slice(skip) || key, isCut);
  return isCut ? name : html("a", {href: href("key", {key})}, name);
}

export function leaseLink(id) {
  const from = String(BigInt.asUintN(64, BigInt(id)));
  return html("a", {class: "key", href: href("leases", {from})}, leaseId(id));
}

// The way from all keys down to this prefix or key, one link for each folder.
export function breadcrumbs(page, path) {
  let prefix = "";
  const parts = (path.match(/[^/]*\/|[^/]+$/g) ?? []).map(part => {
    prefix += part;
    return prefix === path ? html("strong", {}, keyName(part)) : html("a", {href: href(page, {prefix})}, keyName(part));
  });
  const top = path ? html("a", {href: href(page)}, "All keys") : html("strong", {}, "All keys");
  return html("nav", {class: "breadcrumbs", "aria-label": "Prefix"}, top, parts);
}

export function prefixForm(page, prefix) {
  const input = html("input", {
    "aria-label": "Prefix", placeholder: "Prefix", value: toTyped(prefix), autocapitalize: "none", spellcheck: "false",
  });
  const onsubmit = event => {
    event.preventDefault();
    location.hash = href(page, {prefix: fromTyped(input.value)});
  };
  return html("form", {class: "row", role: "search", onsubmit}, input, html("button", {}, "Go"));
}

// Links to the first and the next page of a list. `from` is where the present page begins.
export const pager = (page, parameters, from, next) => Boolean(from || next) && html("div", {class: "row pager"},
  Boolean(from) && html("a", {class: "button", href: href(page, parameters)}, "First page"),
  Boolean(next) && html("a", {class: "button", href: href(page, {...parameters, from: next})}, "Next page"));
