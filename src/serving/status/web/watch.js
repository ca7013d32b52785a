// A live list of changes. It is an ordinary watch, so values reach the browser; only their sizes are kept.
import {button, html, quiet, show, state, table} from "./dom.js";
import {bytes, clock, plural} from "./format.js";
import {keyLink} from "./route.js";
import {stream} from "./session.js";
import {fromBase64} from "./text.js";

const ROWS_MAX = 20;
const DRAW_MS = 500;
const KEY_BYTES_MAX = 1024; // as in reply.h
// A watch that brings more than this in one period or one message is ended, before it slows the browser.
const PERIOD_MS = 5000, BYTES_MAX = 20e6;

function changeOf({type, kv}) {
  const key = fromBase64(kv.key), value = kv.value ?? "";
  return {
    at: Date.now(), revision: kv.mod_revision, key: key.slice(0, KEY_BYTES_MAX), isCut: key.length >= KEY_BYTES_MAX,
    kind: type === "DELETE" ? "deleted" : kv.version === "1" ? "created" : "changed",
    size: type === "DELETE" ? NaN : value.length / 4 * 3 - value.slice(-2).replace(/[^=]/g, "").length,
  };
}

// Yields the events of each answer, and throws when the watch ends.
async function* eventsOf(ranges, signal) {
  let periodStart = 0, periodBytes = 0, messageBytes = 0;
  // Bytes are counted as they come, because one message holds a whole revision, however large it is.
  function onBytes(count) {
    if (performance.now() - periodStart > PERIOD_MS) [periodStart, periodBytes] = [performance.now(), 0];
    periodBytes += count;
    messageBytes += count;
    if (Math.max(periodBytes, messageBytes) > BYTES_MAX) throw new Error("Too much changes here to follow. Choose a longer prefix.");
  }
  for await (const {result, error} of stream("watch", ranges.map(range => ({create_request: range})), onBytes, signal)) {
    messageBytes = 0;
    if (error || result.canceled) throw new Error(error?.message ?? result.cancel_reason ?? "A compaction has overtaken it.");
    yield result.events ?? [];
    await new Promise(resolve => setTimeout(resolve)); // lets the browser draw, and take input
  }
  throw new Error("The member has closed it.");
}

export const changeState = kind => state({created: "good", changed: "calm", deleted: "bad"}[kind], kind);

const changeTable = changes => table([
  ["Key", change => keyLink(change.key, change.isCut)],
  ["Change", change => changeState(change.kind), "short"],
  ["Size", change => bytes(change.size), "number"],
  ["Revision", change => change.revision, "number"],
  ["Seen", change => clock(change.at), "number"],
], changes);

// `ranges` resolves to [{key, range_end}] in base64. `onChange` is called after changes, and if the watch breaks.
export function watchCard(subject, ranges, onChange, signal) {
  const node = html("section", {class: "card stack", "aria-label": "Live watch"});
  let running = null, changes = [], total = 0, status = `See changes to ${subject} as they happen.`, isDrawDue = false;

  const draw = () => show(node,
    html("div", {class: "row spread"},
      html("div", {}, html("h2", {}, "Live watch"), quiet(status, total > 0 && ` ${plural(total, "change")} seen.`)),
      button(running ? "Stop" : "Watch", running ? () => stop("Stopped.") : start)),
    changes.length > 0 && changeTable(changes));

  function drawSoon() {
    if (isDrawDue) return;
    isDrawDue = true;
    setTimeout(async () => {
      const drawn = total;
      draw();
      await onChange();
      isDrawDue = false;
      if (total !== drawn) drawSoon();
    }, DRAW_MS);
  }

  function stop(why) {
    running.abort();
    [running, status] = [null, why];
    draw();
  }

  async function start() {
    const own = new AbortController();
    [running, changes, total, status] = [own, [], 0, "Starting…"];
    draw();
    try {
      for await (const events of eventsOf(await ranges(), AbortSignal.any([signal, own.signal]))) {
        if (running !== own) return;
        status = `Watching ${subject}.`;
        total += events.length;
        changes = [...events.slice(-ROWS_MAX).map(changeOf).reverse(), ...changes].slice(0, ROWS_MAX);
        drawSoon();
      }
    } catch (error) {
      if (running !== own || signal.aborted) return;
      stop(`The watch has ended. ${error.message}`);
      onChange();
    }
  }

  draw();
  return node;
}
