// What has happened to this member since its start (base/chronicle.h).
import {card, choice, heading, html, notice, state} from "./dom.js";
import {ago, bytes, clock, count, date} from "./format.js";
import {LIVE, Panel} from "./panel.js";
import {nameOf, runOf} from "./report.js";
import {href} from "./route.js";
import {ask} from "./session.js";
import {visible} from "./text.js";

const KINDS = {
  start: "Start", election: "Election", peer: "Connection", members: "Members", alarm: "Alarm", disk: "Disk",
  repair: "Repair", compaction: "Compaction", backup: "Backup",
};
const TONES = {info: "calm", warn: "warn", error: "bad"};
const KNOWN_ANYWAY = ["cluster-id", "local-member-id"];

// Returns a function that gives the events, oldest first, and fetches them only if there are new ones.
export function eventFeed(signal) {
  let seen, events = [];
  return async report => {
    const now = `${runOf(report)} ${report.event_count}`;
    if (now !== seen) ({events} = await ask("events", {}, signal));
    seen = now;
    return events;
  };
}

function detail(report, {key, type, value}) {
  const isSize = type === "number" && key.includes("bytes");
  const text = type === "id" ? nameOf(report, value) : isSize ? bytes(+value) : type === "number" ? count(+value) : value;
  const name = key.replace(/-id$|-bytes$|^bytes-/, "").replaceAll("-", " ");
  return html("span", {}, html("span", {class: "quiet"}, name), " ", visible(text), " ");
}

export function eventList(report, events) {
  if (!events.length) return notice("Nothing of this kind has happened since this member started.");
  return html("ol", {class: "events"}, events.toReversed().map(event => html("li", {},
    html("time", {datetime: new Date(event.at_ms).toISOString(), title: ago(report.now_ms - event.at_ms)},
      date(event.at_ms) !== date(report.now_ms) && `${date(event.at_ms)} `, clock(event.at_ms)),
    state(TONES[event.level], KINDS[event.kind] ?? event.kind),
    html("div", {},
      html("span", {class: "message"}, visible(event.message.replace(/^./, first => first.toUpperCase()))), " ",
      html("span", {class: "details"},
        event.details.filter(d => d.value && !KNOWN_ANYWAY.includes(d.key)).map(d => detail(report, d)),
        event.problem && html("span", {class: "quiet"}, `[${event.problem}]`))))));
}

export function open({parameters: {kind = ""}, signal}) {
  const list = new Panel(LIVE, eventFeed(signal), (events, report) => eventList(report, events.filter(e => !kind || e.kind === kind)));
  const options = Object.entries({"": "All", ...KINDS}).map(([name, text]) => [text, href("events", {kind: name}), name === kind]);
  return {
    nodes: [heading("Events", "What this member has seen since its start: the newest 32 of each kind. The log keeps the rest."),
      choice("Kind", options), card(false, list.node)],
    parts: [list],
  };
}
