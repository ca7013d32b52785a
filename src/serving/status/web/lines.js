// The forms in which values become lines: text, indented JSON, protobuf's fields, and hex.
import {protobufFields} from "./protobuf.js";
import {decode, hex, textOf, visibleWithTabs} from "./text.js";

const LINE_CHARACTERS = 200; // longer lines are split, so that a page of lines stays small
const HEX_BYTES = 16;
const JSON_BYTES_MAX = 256e3, INDENT_MAX = 20;

// Null if the text is no JSON object or list. It moves the tokens and does not write the parsed
// value, which would round large numbers and drop doubled names.
function indented(text) {
  if (text.length > JSON_BYTES_MAX || !/^\s*[[{]/.test(text)) return null;
  try {
    JSON.parse(text);
  } catch {
    return null;
  }
  let depth = 0;
  const newLine = () => `\n${"  ".repeat(Math.min(depth, INDENT_MAX))}`;
  return text.replace(/"(?:[^"\\]|\\.)*"|\{\s*\}|\[\s*\]|[[\]{},:]|\s+/g, token => {
    if (token === "{" || token === "[") depth++;
    if (token === "}" || token === "]") depth--;
    if (token === "{" || token === "[" || token === ",") return token + newLine();
    if (token === "}" || token === "]") return newLine() + token;
    return token === ":" ? ": " : token[0] === '"' ? token : token.replace(/\s/g, "");
  });
}

// Null if the bytes are no protobuf. A difference leaves lines out, so there each line has its whole path.
function fieldLines(bytes, withPaths) {
  const label = path => withPaths ? path.join(".") : "  ".repeat(path.length - 1) + path.at(-1);
  return protobufFields(bytes)?.map(({path, value}) => `${label(path)}: ${value ?? ""}\n`).join("") ?? null;
}

// Splits text into pieces of at most `max` characters. With `byContent` a piece ends where its last
// characters say so, so that an insertion changes a few pieces, and does not shift all that follow.
function pieces(text, max, byContent) {
  if (text.length <= max) return text ? [text] : [];
  const found = [];
  for (let start = 0, end = 1, hash = 0; end <= text.length; end++) {
    const unit = text.charCodeAt(end - 1), length = end - start;
    hash = (hash << 3) + Math.imul(unit + 1, 0x9e3779b1) | 0; // of the last eleven units
    const isDue = length >= max || (byContent && length > max / 4 && (hash >>> 16) % (max / 4) === 0);
    const isHalfOfPair = unit >= 0xd800 && unit <= 0xdbff;
    if (end < text.length && (!isDue || isHalfOfPair)) continue;
    found.push(text.slice(start, end));
    start = end;
  }
  return found;
}

function asText(texts) {
  const split = text => (text.match(/[^\n]*\n|[^\n]+/g) ?? []).flatMap(line => pieces(line, LINE_CHARACTERS, texts.length > 1));
  if (texts.includes(null)) return null;
  return texts.map(split).map(lines => ({lines, draw: i => visibleWithTabs(lines[i].replace(/\n$/, ""))}));
}

// Values of one length keep the usual rows.
function asHex(values) {
  return values.map(value => {
    let end = 0;
    const lines = pieces(value, HEX_BYTES, value.length !== values[0].length || value.length !== values.at(-1).length);
    const offsets = lines.map(line => (end += line.length) - line.length);
    const digits = line => Array.from(line, byte => hex(byte.charCodeAt(0), 2)).join(" ");
    return {lines, draw: i => `${hex(offsets[i], 6)}  ${digits(lines[i]).padEnd(3 * HEX_BYTES)} ${lines[i].replace(/[^ -~]/g, ".")}`};
  });
}

// Each gives {lines, draw(index)} for each value; null if it cannot show all of them.
export const FORMS = {
  JSON: values => asText(values.map(textOf).map(text => text && indented(text) || null)),
  text: values => asText(values.map(decode)),
  protobuf: values => asText(values.map(bytes => fieldLines(bytes, values.length > 1))),
  hex: asHex,
};

// The forms to try, best first. Text is often valid protobuf by chance, and would lose characters so.
export function likelyForms(values) {
  const texts = values.map(textOf);
  if (texts.includes(null)) return ["protobuf", "hex"];
  return texts.some(text => /[\0-\x08\x0e-\x1a\x1c-\x1f]/.test(text)) ? ["protobuf", "text"] : ["JSON", "text"];
}
