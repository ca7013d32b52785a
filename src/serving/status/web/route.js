// Addresses within the page: #/PAGE?NAME=VALUE. Values are byte strings (text.js). A browser never
// sends this part to the server, and no address makes the page show a value.
import {html, quiet} from "./dom.js";
import {leaseId} from "./format.js";
import {fromTyped, hex, keyName, toTyped} from "./text.js";

const TRAIL_MAX = 20; // earlier pages of a list that an address remembers
const KEY_BYTES_MAX = 6000; // LONG_KEY_BYTES_MAX in keys.c
const NAME_BYTES_MAX = 1024;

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

// Changes parameters of the present address. The view stays open, and Back skips the change.
export function remember(changes) {
  const {page, parameters} = currentRoute(), address = href(page, {...parameters, ...changes});
  if (address !== location.hash) history.replaceState(history.state, "", address);
}

// A parameter that must be a number of 64 bits, or else "".
export const numberIn = (text = "") => /^\d{1,20}$/.test(text) && BigInt(text) < 2n ** 64n ? text : "";

// A key that the member has cut leads to the list of the keys that begin so. `skip` bytes are not shown.
export function keyLink(key, isCut, skip = 0) {
  const rest = key.slice(skip) || key, isLong = rest.length > NAME_BYTES_MAX;
  const name = isLong ? [keyName(rest.slice(0, NAME_BYTES_MAX), true), !isCut && keyName(rest.slice(NAME_BYTES_MAX).slice(-32))]
    : keyName(rest, isCut);
  if (key.length >= KEY_BYTES_MAX) return [name, quiet("Too long for a browser’s request. Read it with etcdctl get --prefix.")];
  return html("a", {href: isCut ? href("keys", {prefix: key}) : href("key", {key})}, name);
}

export const leaseHref = id => href("lease", {id: String(BigInt.asUintN(64, BigInt(id)))});
export const leaseLink = id => html("a", {class: "key", href: leaseHref(id)}, leaseId(id));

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

// Links to the other pages of the open list, given where the next one begins. A member lists only
// forwards, so the address carries the way back.
export function pager(next) {
  const {page, parameters: {from = "", trail = "", ...others}} = currentRoute();
  const earlier = trail.split(",").slice(1);
  const link = (text, start, starts) => html("a", {class: "button", "data-id": text,
    href: href(page, {...others, from: start, trail: starts.slice(-TRAIL_MAX).map(one => `,${one}`).join("")})}, text);
  return Boolean(from || next) && html("div", {class: "row pager"},
    Boolean(from) && link("First page", "", []),
    earlier.length > 0 && link("Previous page", unpack(earlier.at(-1)), earlier.slice(0, -1)),
    Boolean(next) && link("Next page", next, [...earlier, pack(from)]));
}
