// The first page: all members, the last hour, and the main figures of this member.
import {chart} from "./chart.js";
import {bar, card, facts, html, quiet, show, state} from "./dom.js";
import {eventFeed, eventList} from "./events.js";
import {UNKNOWN, ago, bytes, clock, count, duration, shortCount} from "./format.js";
import {LIVE, Panel} from "./panel.js";
import {certificatesOf, hasLeader, membersOf, problemsOf, quotaOf, runOf, value} from "./report.js";
import {href} from "./route.js";
import {ask, isInDashboard} from "./session.js";
import {visible} from "./text.js";
import {healthOf} from "./verdict.js";

const HOUR_MS = 3600000;
const EVENTS_SHOWN = 5;

const latency = (title, column) => ({
  title, column, format: duration, floor: 1e-4,
  note: sample => sample[`${column}_p99`] ? `p99 ≤ ${duration(sample[`${column}_p99`])}` : "",
});
const CHARTS = [
  {title: "Requests/s", column: "requests", format: count, axisFormat: shortCount, floor: 2, note: s => `${count(s.failed)} failed`},
  latency("Read latency", "read"),
  latency("Write latency", "write"),
  latency("Disk sync", "sync"),
  {title: "Store in use", column: "in_use_bytes", format: bytes, floor: 1000},
  {title: "Keys", column: "keys", format: count, axisFormat: shortCount, floor: 4},
];

// Returns a function that gives the samples of the last hour, and fetches only those that it lacks.
function sampleFeed(signal) {
  let run, samples = [];
  return async report => {
    const kept = run === runOf(report) ? samples : [];
    const {columns, rows} = await ask("history", {after: kept.at(-1)?.at_ms ?? 0}, signal);
    const fresh = rows.map(row => Object.fromEntries(columns.map((name, i) => [name, row[i]])));
    for (const sample of fresh) sample.at = sample.at_ms + report.now_ms - report.monotonic_ms;
    run = runOf(report);
    samples = [...kept, ...fresh].filter(sample => sample.at_ms > report.monotonic_ms - HOUR_MS);
    return samples;
  };
}

// A member chooses its own URLs, so only http and https become a link.
function pageOf(member) {
  const urls = member.client_urls.filter(url => URL.canParse(url)).map(url => new URL(url));
  const url = urls.find(u => u.protocol === location.protocol) ?? urls.find(u => /^https?:$/.test(u.protocol));
  if (!url) return undefined;
  const port = url.port || (url.protocol === "https:" ? 443 : 80);
  return isInDashboard ? `../${url.hostname}:${port}/` : `${url.origin}/status/`;
}

function memberCard(report, member) {
  const page = !member.own && pageOf(member), name = visible(member.name);
  const leads = member.id === report.leader_id;
  const learner = member.replica ? "Read replica" : "Learner";
  const role = leads ? "Leader" : member.learner ? learner : hasLeader(report) && member.reachable ? "Follower" : "Voter";
  return html("li", {class: "card"},
    html("div", {class: "row spread"},
      html("h2", {}, page ? html("a", {href: page}, name) : name, member.own && html("small", {}, " this member")),
      html("span", {class: leads ? "badge leader" : "badge"}, role)),
    quiet(visible((member.client_urls.length ? member.client_urls : member.peer_urls).join(" "))),
    facts([
      ["Health", state(...healthOf(report, member))],
      ["Version", member.version],
      ["Coracle", member.release ?? UNKNOWN],
      ["Lag (entries)", count(member.lag)],
      ["Round trip", duration(member.roundTrip)],
      ["ID", html("span", {class: "key"}, member.id)],
    ]));
}

function factCards(report, events) {
  const mvcc = name => value(report, `etcd_debugging_mvcc_${name}`);
  const {used, limit, share} = quotaOf(report), kinds = problemsOf(report).map(p => p.kind);
  const compacted = mvcc("compact_revision"), compactedAt = 1000 * mvcc("db_compaction_last");
  const backup = events?.findLast(event => event.kind === "backup");
  const certificates = certificatesOf(report).map(c => [c.name, c.text]);
  return [
    card("Store",
      html("p", {class: "figure"}, bytes(used), " ", html("small", {}, limit > 0 ? `of ${bytes(limit)} quota` : "no quota")),
      html("div", {class: kinds.includes("no-space") ? "bad" : kinds.includes("quota") && "warn"}, bar(share)),
      facts([
        ["Keys", count(mvcc("keys_total"))],
        ["On disk", bytes(value(report, "etcd_mvcc_db_total_size_in_bytes"))],
        ["Memory", bytes(value(report, "process_resident_memory_bytes"))],
      ])),
    card("History", facts([
      ["Revision", count(mvcc("current_revision"))],
      ["Compacted up to", compacted > 0 ? count(compacted) : "never"],
      ["Last compaction", compactedAt ? ago(report.now_ms - compactedAt) : UNKNOWN],
      ["Last backup here", backup ? ago(report.now_ms - backup.at_ms) : events ? "none since start" : UNKNOWN],
      ["Raft term", count(report.term)],
    ])),
    card("Leases and watchers", facts([
      ["Leases", count(value(report, "coracle_leases"))],
      ["Watchers", count(mvcc("watcher_total"))],
      ["Slow watchers", count(mvcc("slow_watcher_total"))],
      ["Watch streams", count(mvcc("watch_stream_total"))],
    ])),
    card("Security", facts([
      ["Authentication", report.auth_enabled ? "on" : "off"],
      ...certificates.length ? certificates : [["TLS", "off"]],
    ])),
  ];
}

export function open({signal}) {
  const charts = CHARTS.map(chart), samplesOf = sampleFeed(signal), eventsOf = eventFeed(signal);
  const members = html("ul", {class: "members", "aria-label": "Members"});
  const figures = html("div", {class: "grid four"}), recent = html("section", {class: "card"}), updated = quiet();

  // What comes from the report never waits for the panel's turn, or it would lag behind the verdict.
  let newest, knownEvents;
  const drawFigures = () => show(figures, factCards(newest, knownEvents));
  function update(report) {
    newest = report;
    show(members, membersOf(report).map(member => memberCard(report, member)));
    drawFigures();
  }
  const panel = new Panel(LIVE, report => Promise.all([samplesOf(report), eventsOf(report)]), ([samples, events], report) => {
    for (const one of charts) one.update(samples);
    knownEvents = events;
    drawFigures();
    show(recent, html("div", {class: "row spread"}, html("h2", {}, "Latest events"), html("a", {href: href("events")}, "All events")),
      eventList(report, events.slice(-EVENTS_SHOWN)));
    show(updated, `As this member saw it at ${clock(report.now_ms)}. Latencies are means over five seconds.`);
  });
  return {
    nodes: [html("h1", {class: "unseen"}, "Overview"), members, panel.node,
      html("div", {class: "grid three"}, charts.map(c => c.node)), figures, recent, updated],
    parts: [{update}, panel],
  };
}
