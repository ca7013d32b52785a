// A value, or the difference of two, as text, as indented JSON, as protobuf's fields or in hex.
// However large a value is, only its first lines become elements.
import {diff} from "./diff.js";
import {html, notice, quiet} from "./dom.js";
import {count} from "./format.js";
import {protobufFields} from "./protobuf.js";
import {hex, textOf, visibleWithTabs} from "./text.js";

const LINES_MAX = 400;
const LINE_CHARACTERS = 200; // longer lines are split, so that the bound above holds
const HEX_BYTES = 16;
const JSON_BYTES_MAX = 256e3, INDENT_MAX = 20;
const PIECE = new RegExp(`[^\\n]{1,${LINE_CHARACTERS}}\\n?|\\n`, "gu");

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

function hexLine(bytes, index) {
  const digits = Array.from(bytes, byte => hex(byte.charCodeAt(0), 2)).join(" ");
  return `${hex(index * HEX_BYTES, 6)}  ${digits.padEnd(3 * HEX_BYTES)} ${bytes.replace(/[^ -~]/g, ".")}`;
}

const textLine = line => visibleWithTabs(line.replace(/\n$/, ""));

// Null if the bytes are no protobuf. A difference leaves lines out, so there each line has its whole path.
function fieldLines(bytes, withPaths) {
  const label = path => withPaths ? path.join(".") : "  ".repeat(path.length - 1) + path.at(-1);
  return protobufFields(bytes)?.map(({path, value}) => `${label(path)}: ${value ?? ""}\n`).join("") ?? null;
}

// Splits all values in the same way, so that they can be compared. It takes no form in which
// different values would look equal, such as JSON that differs only in its white space.
function layOut(values) {
  const suits = texts => !texts.includes(null) && texts[0] !== texts[1];
  const asLines = (form, texts) => ({form, lists: texts.map(t => t.match(PIECE) ?? []), draw: textLine});
  const fields = values.map(bytes => fieldLines(bytes, values.length > 1));
  if (suits(fields)) return asLines("protobuf, without its schema", fields);
  const texts = values.map(textOf);
  if (texts.includes(null)) {
    return {form: "binary", lists: values.map(v => v.match(new RegExp(`[^]{1,${HEX_BYTES}}`, "g")) ?? []), draw: hexLine};
  }
  const pretty = texts.map(indented);
  return suits(pretty) ? asLines("JSON, indented", pretty) : asLines("text", texts);
}

function listing(form, lines, draw) {
  return [
    html("pre", {class: form === "binary" ? "value hex" : "value", tabindex: 0}, lines.slice(0, LINES_MAX).map(draw)),
    quiet(`Shown as ${form}.`, lines.length > LINES_MAX && ` These are the first ${LINES_MAX} of ${count(lines.length)} lines.`),
  ];
}

export function showValue(bytes) {
  if (!bytes) return notice("The value is empty.");
  const {form, lists: [lines], draw} = layOut([bytes]);
  return listing(form, lines, (line, i) => html("span", {}, draw(line, i)));
}

export function showDifference(before, after) {
  if (before === after) return notice("The value is the same in both versions.");
  const {form, lists: [a, b], draw} = layOut([before, after]);
  return listing(form, diff(a, b), ([sign, i, j]) => {
    if (sign === "…") return html("span", {class: "quiet"}, "⋯");
    return html({"+": "ins", "-": "del", " ": "span"}[sign], {}, `${sign} `, sign === "+" ? draw(b[j], j) : draw(a[i], i));
  });
}
