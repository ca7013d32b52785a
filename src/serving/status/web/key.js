// One key: its versions, and on request a value or the difference between two. The address holds the
// chosen versions, as `revision` and `against`. It never makes the page show them.
import {button, card, heading, html, notice, quiet, table} from "./dom.js";
import {bytes, count} from "./format.js";
import {LIVE, Panel, TIMELESS} from "./panel.js";
import {breadcrumbs, currentRoute, leaseLink, numberIn, pager, remember} from "./route.js";
import {ask, base64url, call} from "./session.js";
import {fromBase64, toArray} from "./text.js";
import {showValues} from "./value.js";
import {Watch, changeState} from "./watch.js";

function download(name, value) {
  const url = URL.createObjectURL(new Blob([toArray(value)], {type: "application/octet-stream"}));
  html("a", {href: url, download: name}).click();
  URL.revokeObjectURL(url);
}

// The chosen revisions, oldest first. Without any, the newest version is meant.
function chosenRevisions() {
  const {revision, against} = currentRoute().parameters;
  return [numberIn(revision), numberIn(against)].filter(Boolean).sort((a, b) => Number(BigInt(a) - BigInt(b)));
}

const title = (text, note, ...controls) => html("div", {class: "row spread"},
  html("div", {}, html("h2", {}, text), quiet(note)), html("div", {class: "row"}, controls));
const titleOf = ([first, second]) => second ? `From revision ${first} to ${second}` : first ? `Value at revision ${first}` : "Value";

// Resolves to a key-value, or to a sentence that says why there is none. The oldest version that a
// compaction has left can be read only at the compaction's revision.
async function readVersion(key, revision, signal) {
  const compacted = BigInt((await ask("versions", {key: base64url(key)}, signal)).compact_revision);
  const isOld = Boolean(revision) && BigInt(revision) < compacted;
  const {header, kvs: [kv] = []} = await call("range", {key: btoa(key), revision: isOld ? String(compacted) : revision, serializable: true}, signal);
  if (kv && (!revision || kv.mod_revision === revision)) return {...kv, value: fromBase64(kv.value)};
  if (!revision) return `The key does not exist at revision ${header.revision}.`;
  return isOld ? `A compaction has removed the version of revision ${revision}.` : `The key has no version of revision ${revision}.`;
}

// The card in which values appear. It takes the focus then, because on a phone it may be out of sight.
function valueCard(key, onChoice, signal) {
  let reading, look; // `reading` resolves to the chosen versions; undefined: they are hidden
  const read = () => reading &&= reading.catch(() => start());
  const start = () => Promise.all((chosenRevisions()[0] ? chosenRevisions() : [undefined]).map(at => readVersion(key, at, signal)));
  const panel = new Panel(TIMELESS, async () => read(), kvs => kvs ? shown(kvs) : hidden());
  const node = html("section", {class: "card", tabindex: -1, "aria-label": "Value"}, panel.node);

  async function present(isShown, revision, against) {
    if (revision !== undefined) remember({revision, against});
    [reading, look] = [isShown ? start() : undefined, {}];
    await panel.refresh();
    onChoice();
    node.focus();
  }
  function hidden() {
    const revisions = chosenRevisions();
    return title(titleOf(revisions), "Values are hidden until you ask for one.",
      button(revisions[1] ? "Show the difference" : "Show the value", () => present(true), {class: "primary"}));
  }
  function shown(kvs) {
    const hide = button("Hide", () => present(false, "")), lack = kvs.find(kv => typeof kv === "string");
    if (lack) return title(titleOf(chosenRevisions()), lack, hide);
    const [kv, newer] = kvs;
    if (!newer && !signal.aborted) remember({revision: kv.mod_revision});
    const note = newer ? `${bytes(kv.value.length)} before, ${bytes(newer.value.length)} after`
      : [`${bytes(kv.value.length)} · version ${count(+kv.version)} · created at revision ${kv.create_revision}`,
        kv.lease && [" · lease ", leaseLink(kv.lease)]];
    const saves = kvs.map(({mod_revision: at, value}) => button(newer ? `Download ${at}` : "Download", () => download(`value-${at}.bin`, value)));
    return [title(titleOf(kvs.map(one => one.mod_revision)), note, saves, hide), showValues(kvs.map(one => one.value), look, other => {
      look = other;
      panel.refresh();
    })];
  }
  return {node, panel, show: (revision, against) => present(true, revision, against)};
}

function versionTable(page, values) {
  const {revision: chosen} = currentRoute().parameters;
  const action = (text, label, ...revisions) => button(text, () => values.show(...revisions), {class: "small", "aria-label": label});
  const rows = page.versions.map((version, i) => ({...version, before: page.versions[i + 1]?.revision ?? page.next}));
  return table([
    ["Revision", ({revision}) => chosenRevisions().includes(revision) ? html("strong", {}, revision) : revision, "short"],
    ["Change", version => changeState(version.change), "short"],
    ["Show", ({revision, change, before}) => change !== "deleted" && html("div", {class: "row"},
      action("Value", `Value at revision ${revision}`, revision),
      change === "changed" && before && action("Difference", `Difference at revision ${revision}`, revision, before),
      Boolean(numberIn(chosen)) && chosen !== revision &&
        action(`Compare with ${chosen}`, `Compare with ${chosen}: revision ${revision}`, chosen, revision))],
  ], rows, version => version.revision);
}

function versionList(page, values) {
  if (page.failure) return [notice(`These versions cannot be listed. ${page.failure}.`), pager()];
  return [
    page.versions.length ? versionTable(page, values) : notice("This key has no version."),
    !page.next && +page.compact_revision > 0 && quiet(`The history is compacted up to revision ${page.compact_revision}.`),
    pager(page.next),
  ];
}

export function open({parameters: {key = "", from}, signal}) {
  const fetchPage = () => ask("versions", {key: base64url(key), revision: numberIn(from)}, signal).catch(error => {
    if (error.status !== 400 || !numberIn(from)) throw error;
    return {failure: error.message};
  });
  const versions = new Panel(LIVE, fetchPage, page => versionList(page, values));
  const values = valueCard(key, versions.refresh, signal);
  const watch = new Watch("this key", async () => [{key: btoa(key)}], signal);
  return {
    nodes: [
      heading("Key", breadcrumbs("keys", key)),
      html("div", {class: "split"}, html("div", {class: "stack"}, values.node, watch.node), card("Versions", versions.node)),
    ],
    parts: [values.panel, versions, watch],
  };
}
