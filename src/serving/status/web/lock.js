// One lock or election: its holder and all who wait, one page at a time.
import {card, heading, html, notice, table} from "./dom.js";
import {count} from "./format.js";
import {timeLeft, timesOf} from "./leases.js";
import {LIVE, Panel} from "./panel.js";
import {href, keyLink, leaseLink, numberIn, pager} from "./route.js";
import {ask, base64url} from "./session.js";
import {fromBase64, keyName} from "./text.js";

function listing({queue, count: all}, folder, from, times) {
  if (!all) return notice("Nobody holds this lock now.");
  if (!queue.length && from < all) {
    return notice(`${count(all)} keys are too many to put in order. `, html("a", {href: href("keys", {prefix: folder})}, "List them by name"));
  }
  const places = queue.map((place, i) => ({...place, number: from + i})), end = from + queue.length;
  return [
    places.length ? table([
      ["Place", ({number}) => number ? count(number) : "Holder", "short"],
      ["Key", place => keyLink(fromBase64(place.key), place.cut, folder.length)],
      ["Since revision", place => place.revision, "number"],
      ["Lease", place => place.lease !== "0" && leaseLink(place.lease), "number"],
      ["Time left", place => place.lease !== "0" && timeLeft(times.get(place.lease)), "number"],
    ], places, place => place.key) : notice("The queue is no longer this long."),
    pager(end < all && String(end)),
  ];
}

export function open({parameters: {name = "", from}, signal}) {
  const folder = `${name}/`, skip = numberIn(from);
  const list = new Panel(LIVE, () => ask("lock", {folder: base64url(folder), from: skip}, signal),
    async (lock, report) => listing(lock, folder, +skip, await timesOf(lock.queue.map(place => place.lease), report, signal)));
  return {nodes: [heading("Lock", keyName(name || "/")), card(false, list.node)], parts: [list]};
}
