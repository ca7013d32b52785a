// One lease: its time, and all of its keys, one page at a time.
import {card, facts, heading, html, notice, table} from "./dom.js";
import {count, leaseId} from "./format.js";
import {timeLeft, timesOf} from "./leases.js";
import {LIVE, Panel} from "./panel.js";
import {keyLink, numberIn, pager} from "./route.js";
import {ask} from "./session.js";
import {fromBase64} from "./text.js";

function listing(lease, from, times) {
  if (!lease.exists) return notice("This lease has ended, and its keys are gone. Or it was never granted.");
  const end = from + lease.keys.length;
  return [
    facts([["Time left", timeLeft(times.get(lease.id))], ["Keys", count(lease.count)]]),
    lease.keys.length > 0 && table([["Name", row => keyLink(fromBase64(row.key), row.cut)]], lease.keys, row => row.key),
    pager(end < lease.count && String(end)),
  ];
}

export function open({parameters, signal}) {
  const id = numberIn(parameters.id) || "0", from = numberIn(parameters.from);
  const list = new Panel(LIVE, () => ask("lease", {id, from}, signal),
    async (lease, report) => listing(lease, +from, await timesOf(lease.exists ? [lease.id] : [], report, signal)));
  const name = html("span", {class: "key"}, leaseId(id));
  return {nodes: [heading("Lease", name), card(false, list.node)], parts: [list]};
}
