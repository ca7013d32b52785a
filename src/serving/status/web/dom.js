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

function copyChildren(parent, model) {
  const nodes = [...model.childNodes], olds = [...parent.childNodes];
  for (const old of olds.slice(nodes.length)) old.remove();
  nodes.forEach((node, i) => {
    if (!olds[i]) parent.append(node);
    else if (olds[i].nodeName === node.nodeName) copyInto(olds[i], node);
    else olds[i].replaceWith(node);
  });
}

// Gives the parent these children. Existing nodes are changed in place, so that the focus and the
// selection stay, and screen readers do not repeat what has not changed.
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
export function table(columns, rows) {
  return html("table", {},
    html("thead", {}, html("tr", {}, columns.map(([title, , kind]) => html("th", {scope: "col", class: kind}, title)))),
    html("tbody", {}, rows.map(row => html("tr", {},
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

// Links that work as one choice. Options are [text, href, whether it is chosen].
export const choice = (label, options) => html("nav", {class: "choice", "aria-label": label},
  options.map(([text, href, chosen]) => html("a", {href, "aria-current": chosen && "true"}, text)));

// A place for what has to be fetched. Of overlapping loads, the one that began last is shown.
export function slot() {
  const node = html("div", {class: "stack"}, notice("Loading…"));
  let newest = 0;
  async function load(produce) {
    const turn = ++newest;
    const children = await produce().catch(error => html("p", {class: "notice bad", role: "alert"}, error.message));
    if (turn === newest) show(node, children);
  }
  return {node, load};
}
