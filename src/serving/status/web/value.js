// A value, or the difference of two, in a form that the reader may change. However large a value is,
// only one page of its lines becomes elements.
import {diff} from "./diff.js";
import {button, choice, html, notice, quiet} from "./dom.js";
import {count} from "./format.js";
import {FORMS, likelyForms} from "./lines.js";

const LINES_MAX = 400;
const NOTES = {JSON: "JSON, indented", text: "text", protobuf: "protobuf, without its schema", hex: "binary"};

// Returns {length, draw(index)}, or a sentence if there is nothing to list.
function rowsOf(sides) {
  if (!sides) return "This form does not fit. Choose another.";
  const [a, b] = sides;
  if (!b) return {length: a.lines.length, draw: i => html("span", {}, a.draw(i))};
  const changes = diff(a.lines, b.lines);
  if (!changes) return "The page has given up: the versions differ in too many places. Download both, and compare the files.";
  if (!changes.length) return "The versions differ, but not in this form. Choose another.";
  return {length: changes.length, draw(at) {
    const [sign, i, j] = changes[at];
    if (sign === "…") return html("span", {class: "quiet"}, "⋯");
    return html({"+": "ins", "-": "del", " ": "span"}[sign], {}, `${sign} `, sign === "+" ? b.draw(j) : a.draw(i));
  }};
}

// Unless the reader has chosen one, it takes no form in which different values look equal, such as
// JSON that differs only in its white space.
function layOut(values, chosen) {
  if (chosen) return [chosen, FORMS[chosen](values)];
  const [likely, safe] = likelyForms(values), sides = FORMS[likely](values);
  return sides && sides[0].lines.join("") !== sides[1]?.lines.join("") ? [likely, sides] : [safe, FORMS[safe](values)];
}

// `values` are one value, or an older and a newer one. `look` is {form, first}: the chosen form and the
// first line on show. `onLook` is called with another one.
export function showValues(values, look, onLook) {
  if (values[0] === values[1]) return notice("The value is the same in both versions.");
  if (values.length === 1 && !values[0]) return notice("The value is empty.");
  const [form, sides] = layOut(values, look.form), rows = rowsOf(sides), {first = 0} = look;
  const forms = choice("Form", Object.keys(FORMS).map(name => [`As ${name}`, () => onLook({form: name}), name === form]));
  if (typeof rows === "string") return [forms, notice(rows)];
  const end = Math.min(first + LINES_MAX, rows.length), [endsA, endsB = endsA] = values.map(value => value.endsWith("\n"));
  const turn = (text, to) => button(text, () => onLook({form, first: to}), {"data-id": text});
  return [
    forms,
    html("pre", {class: form === "hex" ? "value hex" : "value", tabindex: 0, "data-id": `${form} ${first}`},
      Array.from({length: end - first}, (_, i) => rows.draw(first + i))),
    html("div", {class: "row spread"},
      quiet(`Shown as ${NOTES[form]}.`,
        rows.length > LINES_MAX && ` These are ${first ? `lines ${count(first + 1)} to` : "the first"} ${count(end)} of ${count(rows.length)} lines.`,
        form === "text" && endsA !== endsB && ` Only the ${endsA ? "older" : "newer"} version ends with a line break.`),
      html("div", {class: "row"}, first > 0 && turn("Earlier lines", first - LINES_MAX), end < rows.length && turn("Later lines", end))),
  ];
}
