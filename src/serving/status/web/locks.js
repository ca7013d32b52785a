// Locks and elections, with their holders and those who wait (locks.c).
import {button, card, heading, html, notice, quiet, table} from "./dom.js";
import {UNKNOWN, count} from "./format.js";
import {timeLeft, timedList} from "./leases.js";
import {href, keyLink, leaseLink, prefixForm} from "./route.js";
import {ask, base64url} from "./session.js";
import {fromBase64, keyName} from "./text.js";

function holderOf({queue: [holder]}, name) {
  if (!holder) return html("span", {class: "quiet"}, "too many keys to tell");
  return [keyLink(fromBase64(holder.key), holder.cut, name.length + 1), quiet(`since revision ${holder.revision}`)];
}

function waitersOf({queue, count: all}) {
  if (all === 1) return html("span", {class: "quiet"}, "nobody");
  const waiters = queue.slice(1), unlisted = all - 1 - waiters.length;
  return [waiters.map(({lease}) => html("div", {}, lease === "0" ? "a key without a lease" : leaseLink(lease))),
    unlisted > 0 && quiet(`${waiters.length ? "and " : ""}${count(unlisted)} more`)];
}

function listing(answer, times) {
  if (!answer.locks.length) return notice("No lock that you may see is held.");
  const locks = answer.locks.map(lock => ({...lock, name: fromBase64(lock.name)})).sort((a, b) => a.name < b.name ? -1 : 1);
  return [
    table([
      ["Name", ({name}) => html("a", {href: href("keys", {prefix: `${name}/`})}, keyName(name || "/"))],
      ["Holder", lock => holderOf(lock, lock.name), "wide"],
      ["Holder’s lease", ({queue: [holder]}) => holder ? timeLeft(times.get(holder.lease)) : UNKNOWN, "wide"],
      ["Waiting, in order", waitersOf, "wide"],
    ], locks),
    answer.has_more && quiet("There are more locks. Enter a prefix to find them."),
  ];
}

const leasesOf = answer => answer.locks.map(lock => lock.queue[0]?.lease ?? "0").filter(id => id !== "0");

export function open({parameters: {prefix = ""}, signal}) {
  const list = timedList(signal, () => ask("locks", {prefix: base64url(prefix)}, signal), leasesOf, listing);
  return {
    nodes: [
      heading("Locks", "Locks and elections. The value of a holder’s key names an election’s leader.",
        prefixForm("locks", prefix), button("Refresh", list.refresh)),
      card(false, list.node),
    ],
  };
}
