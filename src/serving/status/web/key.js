// One key: its versions, and on request a value or the difference between two.
import {button, card, heading, html, notice, quiet, slot, table} from "./dom.js";
import {bytes, count} from "./format.js";
import {breadcrumbs, leaseLink, pager} from "./route.js";
import {ask, base64url, call} from "./session.js";
import {fromBase64, toArray} from "./text.js";
import {showDifference, showValue} from "./value.js";
import {changeState, watchCard} from "./watch.js";

function download(name, value) {
  const url = URL.createObjectURL(new Blob([toArray(value)], {type: "application/octet-stream"}));
  html("a", {href: url, download: name}).click();
  URL.revokeObjectURL(url);
}

// The card in which values appear. It takes the focus then, because on a phone it may be out of sight.
function valueCard(key, signal) {
  const content = slot(), node = html("section", {class: "card", tabindex: -1, "aria-label": "Value"}, content.node);

  async function read(revision) {
    const {kvs} = await call("range", {key: btoa(key), revision, serializable: true}, signal);
    return kvs && {...kvs[0], value: fromBase64(kvs[0].value)};
  }
  const title = (text, note, ...controls) => html("div", {class: "row spread"},
    html("div", {}, html("h2", {}, text), quiet(note)), html("div", {class: "row"}, controls));
  const hideButton = () => button("Hide", () => present(hidden));

  async function hidden() {
    return title("Value", "Values are hidden until you ask for one.", button("Show the value", () => showAt("0"), {class: "primary"}));
  }
  async function present(produce) {
    await content.load(produce);
    node.focus();
  }
  const showAt = revision => present(async () => {
    const kv = await read(revision);
    if (!kv) return title("Value", "The key does not exist now.", hideButton());
    const note = [`${bytes(kv.value.length)} · version ${count(+kv.version)} · created at revision ${kv.create_revision}`,
      kv.lease && [" · lease ", leaseLink(kv.lease)]];
    const save = button("Download", () => download(`value-${kv.mod_revision}.bin`, kv.value));
    return [title(`Value at revision ${kv.mod_revision}`, note, save, hideButton()), showValue(kv.value)];
  });
  const compareAt = revision => present(async () => {
    const [before, after] = await Promise.all([read(String(BigInt(revision) - 1n)), read(revision)]);
    const note = `${bytes(before.value.length)} before, ${bytes(after.value.length)} after`;
    return [title(`From revision ${before.mod_revision} to ${revision}`, note, hideButton()), showDifference(before.value, after.value)];
  });

  content.load(hidden);
  return {node, showAt, compareAt};
}

function versionTable(page, values) {
  const compacted = BigInt(page.compact_revision);
  const isOldest = version => BigInt(version.revision) <= compacted;
  const action = (text, version, act) => button(text, act, {class: "small", "aria-label": `${text} at revision ${version.revision}`});
  return table([
    ["Revision", version => version.revision, "short"],
    ["Change", version => changeState(version.change), "short"],
    ["Show", version => version.change !== "deleted" && html("div", {class: "row"},
      action("Value", version, () => values.showAt(isOldest(version) ? page.compact_revision : version.revision)),
      version.change === "changed" && !isOldest(version) && action("Difference", version, () => values.compareAt(version.revision)))],
  ], page.versions);
}

export function open({parameters: {key = "", from = ""}, signal}) {
  const versions = slot(), values = valueCard(key, signal);
  const refresh = () => versions.load(async () => {
    const page = await ask("versions", {key: base64url(key), revision: /^\d+$/.test(from) ? from : 0}, signal);
    return [
      page.versions.length ? versionTable(page, values) : notice("This key has no version."),
      !page.next && +page.compact_revision > 0 && quiet(`The history is compacted up to revision ${page.compact_revision}.`),
      pager("key", {key}, from, page.next),
    ];
  });
  refresh();
  return {
    nodes: [
      heading("Key", breadcrumbs("keys", key), button("Refresh", refresh)),
      html("div", {class: "split"},
        html("div", {class: "stack"}, values.node, watchCard("this key", async () => [{key: btoa(key)}], refresh, signal)),
        card("Versions", versions.node)),
    ],
  };
}
