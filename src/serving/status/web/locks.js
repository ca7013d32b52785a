// Locks and elections, with their holders and those who wait (locks.c).
import {card, heading, html, notice, quiet, table} from "./dom.js";
import {UNKNOWN, count} from "./format.js";
import {timeLeft, timesOf} from "./leases.js";
import {LIVE, Panel} from "./panel.js";
import {href, keyLink, leaseLink, pager, prefixForm} from "./route.js";
import {ask, base64url} from "./session.js";
import {fromBase64, keyName} from "./text.js";

function holderOf({queue: [holder]}, name) {
  if (!holder) return html("span", {class: "quiet"}, "too many keys to tell");
  return [keyLink(fromBase64(holder.key), holder.cut, name.length + 1), quiet(`since revision ${holder.revision}`)];
}

function waitersOf({name, queue, count: all}) {
  if (all === 1) return html("span", {class: "quiet"}, "nobody");
  const waiters = queue.slice(1), unlisted = all - 1 - waiters.length;
  return [waiters.map(({key, lease}) => html("div", {"data-id": key}, lease === "0" ? "a key without a lease" : leaseLink(lease))),
    unlisted > 0 && html("a", {href: href("lock", {name})}, `${waiters.length ? "and " : ""}${count(unlisted)} more`)];
}

function listing(answer, times) {
  const links = pager(answer.next && fromBase64(answer.next));
  if (!answer.locks.length) return [notice("No lock that you may see is held here."), links];
  const locks = answer.locks.map(lock => ({...lock, name: fromBase64(lock.name)}));
  return [
    table([
      ["Name", ({name}) => html("a", {href: href("lock", {name})}, keyName(name || "/"))],
      ["Holder", lock => holderOf(lock, lock.name), "wide"],
      ["Holder’s lease", ({queue: [holder]}) => holder ? timeLeft(times.get(holder.lease)) : UNKNOWN, "wide"],
      ["Waiting, in order", waitersOf, "wide"],
    ], locks, lock => lock.name),
    links,
  ];
}

const leasesOf = answer => answer.locks.map(lock => lock.queue[0]?.lease ?? "0");

export function open({parameters: {prefix = "", from = ""}, signal}) {
  const list = new Panel(LIVE, () => ask("locks", {prefix: base64url(prefix), from: base64url(from)}, signal),
    async (answer, report) => listing(answer, await timesOf(leasesOf(answer), report, signal)));
  return {
    nodes: [
      heading("Locks", "Locks and elections. The value of a holder’s key names an election’s leader.", prefixForm("locks", prefix)),
      card(false, list.node),
    ],
    parts: [list],
  };
}
