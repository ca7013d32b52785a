// Elements. Strings enter the document only as text nodes; the security policy forbids assigning HTML.

export const $ = id => document.getElementById(id);

// An attribute that is false or undefined is left out, and so is such a child. `onclick` takes a function.
function fill(node, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) {
    if (name.startsWith("on")) node[name] = value;
    else if (value !== false && value !== undefined) node.setAttribute(name, value);
  }
  node.append(...children.flat(Infinity).filter(child => child !== false && child !== undefined));
  return node;
}
export const html = (tag, attributes = {}, ...children) => fill(document.createElement(tag), attributes, children);
export const svg = (tag, attributes = {}, ...children) =>
  fill(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes, children);

function copyInto(old, node) {
  if (node.nodeType === Node.TEXT_NODE) {
    if (old.data !== node.data) old.data = node.data;
    return;
  }
  for (const name of old.getAttributeNames()) if (!node.hasAttribute(name)) old.removeAttribute(name);
  for (const {name, value} of node.attributes) if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  old.onclick = node.onclick;
  copyChildren(old, node);
}

const identityOf = (node, i) => node.dataset?.id ?? `${i} ${node.nodeName}`;

function copyChildren(parent, model) {
  const olds = new Map([...parent.childNodes].map((old, i) => [identityOf(old, i), old]));
  const nodes = [...model.childNodes].map((node, i) => {
    const id = identityOf(node, i), old = olds.get(id);
    olds.delete(id);
    if (old) copyInto(old, node);
    return old ?? node;
  });
  const kept = new Set(nodes);
  for (const old of [...parent.childNodes]) if (!kept.has(old)) old.remove();
  nodes.forEach((node, i) => parent.childNodes[i] === node || parent.insertBefore(node, parent.childNodes[i] ?? null));
}

// Gives the parent these children. Existing nodes are changed in place, so that the focus and the
// selection stay, and screen readers do not repeat what has not changed. A node is known by its data-id,
// or else by its place.
export const show = (parent, ...children) => copyChildren(parent, html("div", {}, children));

export const quiet = (...text) => html("p", {class: "quiet"}, text);
export const notice = (...text) => html("p", {class: "notice"}, text);
export const code = text => html("code", {}, text);
export const state = (tone, text) => html("span", {class: `state ${tone}`}, text);
export const button = (text, onclick, more = {}) => html("button", {type: "button", onclick, ...more}, text);
export const card = (title, ...children) => html("section", {class: "card"}, title && html("h2", {}, title), children);

export const heading = (title, note, ...controls) => html("div", {class: "heading"},
  html("div", {}, html("h1", {}, title), html("div", {class: "quiet"}, note)), html("div", {class: "row"}, controls));

// Rows are [name, value, tone].
export const facts = rows => html("dl", {}, rows.map(([name, value, tone]) =>
  html("div", {}, html("dt", {}, name), html("dd", {class: tone}, value))));

// Columns are [title, row => cell, class]. On a phone each row becomes a block, with the titles inside.
// With `idOf`, the focus stays with a row while others come and go.
export function table(columns, rows, idOf) {
  return html("table", {},
    html("thead", {}, html("tr", {}, columns.map(([title, , kind]) => html("th", {scope: "col", class: kind}, title)))),
    html("tbody", {}, rows.map(row => html("tr", {"data-id": idOf?.(row)},
      columns.map(([title, cell, kind]) => html("td", {"data-label": title, class: kind}, cell(row)))))));
}

// Shares of 1, side by side. It is an SVG because the security policy forbids style attributes.
export function bar(...shares) {
  const percent = share => `${(100 * Math.min(share || 0, 1)).toFixed(2)}%`;
  let start = 0;
  return svg("svg", {class: "bar", "aria-hidden": true}, shares.map(share => {
    const x = percent(start);
    start += share;
    return svg("rect", {x, width: percent(share), height: "100%"});
  }));
}

// Links or buttons that work as one choice. Options are [text, href or function, whether it is chosen].
export const choice = (label, options) => html("nav", {class: "choice", "aria-label": label},
  options.map(([text, target, chosen]) => {
    const mark = {"aria-current": chosen && "true"};
    return typeof target === "string" ? html("a", {href: target, ...mark}, text) : button(text, target, mark);
  }));
