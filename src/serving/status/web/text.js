// Bytes and names that users chose, made safe to look at.
//
// Bytes are held as *byte strings*, with one character for each byte, as atob() gives them. Whatever
// is invisible, controls the direction of text or is no UTF-8 appears as an escape, so that one key
// cannot pass for another.
import {html} from "./dom.js";

const TAIL = "[\\x80-\\xbf]";
// RFC 3629 section 4, or else one stray byte.
const SEQUENCE = new RegExp([
  `[\\xc2-\\xdf]${TAIL}`, `\\xe0[\\xa0-\\xbf]${TAIL}`, `[\\xe1-\\xec\\xee\\xef]${TAIL}{2}`, `\\xed[\\x80-\\x9f]${TAIL}`,
  `\\xf0[\\x90-\\xbf]${TAIL}{2}`, `[\\xf1-\\xf3]${TAIL}{3}`, `\\xf4[\\x80-\\x8f]${TAIL}{2}`, "[\\x80-\\xff]",
].join("|"), "g");
const STRAY = 0xdc00; // a stray byte becomes this lone surrogate plus its value
const UNSEEN = "[\\p{C}\\p{Zl}\\p{Zp}\\p{Default_Ignorable_Code_Point}]";
const ODD = new RegExp(`(${UNSEEN}+)`, "gu"), ODD_BUT_TAB = new RegExp(`((?:(?!\\t)${UNSEEN})+)`, "gu");
const MARKS_MAX = 6;
const decoder = new TextDecoder("utf-8", {ignoreBOM: true});

export const hex = (n, digits) => n.toString(16).padStart(digits, "0");
export const fromBase64 = text => atob(text ?? "");

export function toArray(bytes) {
  const array = new Uint8Array(bytes.length);
  for (let i = 0; i < bytes.length; i++) array[i] = bytes.charCodeAt(i);
  return array;
}

// Null for binary bytes. Some control codes, such as a terminal's colours, still count as text.
export function textOf(bytes) {
  try {
    return bytes.includes("\0") ? null : new TextDecoder("utf-8", {fatal: true, ignoreBOM: true}).decode(toArray(bytes));
  } catch {
    return null;
  }
}

export const decode = bytes => bytes.replace(SEQUENCE, found =>
  found.length > 1 ? decoder.decode(toArray(found)) : String.fromCharCode(STRAY + found.charCodeAt(0)));
const encode = text => Array.from(new TextEncoder().encode(text), byte => String.fromCharCode(byte)).join("");

function escapeOf(character) {
  const point = character.codePointAt(0);
  if (point >= STRAY + 0x80 && point <= STRAY + 0xff) return `\\x${hex(point - STRAY, 2)}`;
  return point < 0x80 ? `\\x${hex(point, 2)}` : `\\u{${hex(point, 4)}}`;
}
const escapes = run => Array.from(run, escapeOf).join("");

// For places that take no elements, such as the document's title.
export const plain = text => text.replace(ODD, escapes);

// Escapes get a look of their own, which tells them from a backslash in the text. After a few, all the
// rest gets that look, so that no text becomes thousands of elements.
function marked(text, odd) {
  const mark = shown => html("span", {class: "escape"}, shown);
  const parts = text.split(odd, 2 * MARKS_MAX), rest = text.slice(parts.join("").length);
  return html("bdi", {}, parts.map((part, i) => i % 2 ? mark(escapes(part)) : part),
    rest.search(odd) < 0 ? rest : mark(rest.replace(odd, escapes)));
}
export const visible = text => marked(text, ODD);
export const visibleWithTabs = text => marked(text, ODD_BUT_TAB);
export const visibleBytes = bytes => visible(decode(bytes));
export const keyName = (bytes, isCut) => html("span", {class: "key"}, visibleBytes(bytes), isCut && "…");

// What an input field shows for these bytes, and the way back.
export const toTyped = bytes => plain(decode(bytes).replaceAll("\\", "\\\\"));
export const fromTyped = text => encode(text).replace(/\\(\\|x[0-9a-f]{2}|u\{(?:10|0?[0-9a-f])?[0-9a-f]{1,4}\})/gi,
  (_, escape) => {
    if (escape === "\\") return escape;
    if (escape.length === 3) return String.fromCharCode(parseInt(escape.slice(1), 16));
    return encode(String.fromCodePoint(parseInt(escape.slice(2, -1), 16)));
  });
