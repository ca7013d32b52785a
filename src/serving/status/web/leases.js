// Leases with their keys and their time, one page at a time.
import {bar, button, card, heading, html, notice, quiet, slot, table} from "./dom.js";
import {UNKNOWN, count, duration, leaseId} from "./format.js";
import {keyLink, pager} from "./route.js";
import {ask, call} from "./session.js";
import {fromBase64} from "./text.js";

const AT_ONCE = 3; // a browser has only six connections to a host

// Resolves to a map from ID to {left, granted} in seconds. Only the leader knows these, so the map is
// incomplete without one.
async function timesOf(ids, signal) {
  const times = new Map(), waiting = [...new Set(ids)];
  async function work() {
    for (let id = waiting.shift(); id; id = waiting.shift()) {
      const answer = await call("timetolive", {ID: id}, signal);
      times.set(id, {left: +(answer.TTL ?? 0), granted: +(answer.grantedTTL ?? 0)});
    }
  }
  await Promise.allSettled(Array.from({length: AT_ONCE}, work));
  return times;
}

export function timeLeft(time) {
  if (!time) return UNKNOWN;
  return time.left < 0 ? "ended" : [duration(time.left), html("small", {}, ` of ${duration(time.granted)}`)];
}

function keysOf({keys, count: all}) {
  if (!all) return html("span", {class: "quiet"}, "none");
  return [keys.map(({key, cut}) => html("div", {}, keyLink(fromBase64(key), cut))),
    all > keys.length && quiet(`and ${count(all - keys.length)} more`)];
}

function listing(page, from, times) {
  const share = time => time ? Math.max(time.left, 0) / time.granted : 0;
  return [
    page.leases.length ? table([
      ["Lease", lease => html("span", {class: "key"}, leaseId(lease.id)), "short"],
      ["Keys", keysOf, "wide"],
      ["Share left", lease => bar(share(times.get(lease.id))), "share"],
      ["Time left", lease => timeLeft(times.get(lease.id)), "number"],
    ], page.leases) : notice("There is no lease that you may see."),
    pager("leases", {}, from, page.next),
  ];
}

// Shows the rows of fetchRows() at once, and again when the times of their leases have come.
export function timedList(signal, fetchRows, idsOf, draw) {
  const list = slot();
  let times = new Map();
  async function refresh() {
    const rows = fetchRows();
    await list.load(async () => draw(await rows, times));
    await list.load(async () => {
      times = await timesOf(idsOf(await rows), signal);
      return draw(await rows, times);
    });
  }
  refresh();
  return {node: list.node, refresh};
}

export function open({parameters, signal}) {
  const from = /^\d+$/.test(parameters.from) ? parameters.from : "";
  const list = timedList(signal, () => ask("leases", {from}, signal), page => page.leases.map(lease => lease.id),
    (page, times) => listing(page, from, times));
  return {
    nodes: [heading("Leases", "By ID. You see a lease if you may read all of its keys.", button("Refresh", list.refresh)),
      card(false, list.node)],
  };
}
