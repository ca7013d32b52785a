// Leases with their first keys and their time, one page at a time.
import {bar, card, heading, html, notice, table} from "./dom.js";
import {UNKNOWN, count, duration} from "./format.js";
import {LIVE, Panel} from "./panel.js";
import {hasLeader} from "./report.js";
import {keyLink, leaseHref, leaseLink, numberIn, pager} from "./route.js";
import {ask, call, limited} from "./session.js";
import {fromBase64} from "./text.js";

const AT_ONCE = 3; // a browser has only six connections to a host
const TIMES_MS = 3000; // that a list waits for its times

// Resolves to a map from ID to {left, granted} in seconds. Only the leader knows these, so the map is
// incomplete without one.
export async function timesOf(ids, report, signal) {
  const times = new Map(), waiting = hasLeader(report) ? [...new Set(ids)].filter(id => id !== "0") : [];
  const timely = limited(signal, TIMES_MS);
  async function work() {
    for (let id = waiting.shift(); id; id = waiting.shift()) {
      const answer = await call("timetolive", {ID: id}, timely);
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

function keysOf({id, keys, count: all}) {
  if (!all) return html("span", {class: "quiet"}, "none");
  return [keys.map(({key, cut}) => html("div", {"data-id": key}, keyLink(fromBase64(key), cut))),
    all > keys.length && html("a", {href: leaseHref(id)}, `and ${count(all - keys.length)} more`)];
}

function listing(page, times) {
  const share = time => time ? Math.max(time.left, 0) / time.granted : 0;
  return [
    page.leases.length ? table([
      ["Lease", lease => leaseLink(lease.id), "short"],
      ["Keys", keysOf, "wide"],
      ["Share left", lease => bar(share(times.get(lease.id))), "share"],
      ["Time left", lease => timeLeft(times.get(lease.id)), "number"],
    ], page.leases, lease => lease.id) : notice("There is no lease here that you may see."),
    pager(page.next),
  ];
}

export function open({parameters, signal}) {
  const list = new Panel(LIVE, () => ask("leases", {from: numberIn(parameters.from)}, signal),
    async (page, report) => listing(page, await timesOf(page.leases.map(lease => lease.id), report, signal)));
  return {nodes: [heading("Leases", "By ID. You see a lease if you may read all of its keys."), card(false, list.node)], parts: [list]};
}
