// A live list of changes. It is an ordinary watch, so values reach the browser; only their sizes are kept.
// It resumes where it was interrupted, and the address holds the revision from which the list begins.
import {button, html, quiet, show, state, table} from "./dom.js";
import {UNKNOWN, bytes, clock, plural} from "./format.js";
import {runOf} from "./report.js";
import {currentRoute, keyLink, numberIn, remember} from "./route.js";
import {Failure, stream} from "./session.js";
import {fromBase64} from "./text.js";

const ROWS_MAX = 20, GAPS_MAX = 5;
const DRAW_MS = 500;
// After this long without a poll, the stream may have been lost without a sign.
const SILENCE_MS = 8000;
// A watch that brings more than this in one period or one message is ended, before it slows the browser.
const PERIOD_MS = 5000, BYTES_MAX = 20e6;

class Flood extends Error {}

// A change that is replayed has no known time.
function changeOf({type, kv}, presentRevision) {
  const value = kv.value ?? "", revision = BigInt(kv.mod_revision);
  return {
    at: revision > presentRevision && Date.now(), revision, key: fromBase64(kv.key),
    kind: type === "DELETE" ? "deleted" : kv.version === "1" ? "created" : "changed",
    size: type === "DELETE" ? NaN : value.length / 4 * 3 - value.slice(-2).replace(/[^=]/g, "").length,
  };
}

// Yields each answer, and throws when the stream ends.
async function* answersOf(requests, signal) {
  let periodStart = 0, periodBytes = 0, messageBytes = 0;
  // Bytes are counted as they come, because one message holds a whole revision, however large it is.
  function onBytes(count) {
    if (performance.now() - periodStart > PERIOD_MS) [periodStart, periodBytes] = [performance.now(), 0];
    periodBytes += count;
    messageBytes += count;
    if (Math.max(periodBytes, messageBytes) > BYTES_MAX) throw new Flood();
  }
  for await (const {result, error} of stream("watch", requests.map(request => ({create_request: request})), onBytes, signal)) {
    messageBytes = 0;
    if (error) throw new Failure(500, error);
    yield result;
    await new Promise(resolve => setTimeout(resolve)); // lets the browser draw, and take input
  }
  throw new Failure(0, {message: "The member has closed the connection"});
}

export const changeState = kind => state({created: "good", changed: "calm", deleted: "bad"}[kind], kind);

const changeTable = changes => table([
  ["Key", change => keyLink(change.key)],
  ["Change", change => changeState(change.kind), "short"],
  ["Size", change => bytes(change.size), "number"],
  ["Revision", change => String(change.revision), "number"],
  ["Seen", change => change.at ? clock(change.at) : UNKNOWN, "number"],
], changes, change => `${change.revision} ${change.key}`);

const newestFirst = (a, b) => Number(b.revision - a.revision);

// `ranges` resolves to [{key, range_end}] in base64.
export class Watch {
  node = html("section", {class: "card stack", "aria-label": "Live watch"});
  #subject; #ranges; #signal;
  #isWanted; #isPaused; #running; #status; #isDrawDue;
  #changes = []; #gaps = []; #total = 0;
  #start; // the first revision of the list; undefined: the present one
  #next = new Map(); // for each range, the first revision that it has not yet brought
  #run; #polledAt; #dueAt = 0;

  constructor(subject, ranges, signal) {
    const start = numberIn(currentRoute().parameters.watch);
    [this.#subject, this.#ranges, this.#signal] = [subject, ranges, signal];
    this.#start = +start ? BigInt(start) : undefined;
    this.#isWanted = this.#start !== undefined;
    this.#draw();
  }

  update(report) {
    const mayBeLost = this.#run !== runOf(report) || performance.now() - this.#polledAt > SILENCE_MS;
    [this.#run, this.#polledAt] = [runOf(report), performance.now()];
    if (this.#isWanted && (this.#running ? mayBeLost : performance.now() >= this.#dueAt)) this.#follow();
  }

  // The first poll after a pause resumes the watch.
  setPaused(isPaused) {
    this.#isPaused = isPaused;
    if (isPaused && this.#isWanted) this.#follow();
  }

  #draw() {
    this.#isDrawDue = false;
    if (this.#signal.aborted) return;
    const start = this.#changes.length === ROWS_MAX ? this.#changes.at(-1).revision : this.#start;
    remember({watch: this.#isWanted && start && String(start)});
    show(this.node,
      html("div", {class: "row spread"},
        html("div", {}, html("h2", {}, "Live watch"), quiet(this.#status ?? `See changes to ${this.#subject} as they happen.`,
          this.#total > 0 && ` ${plural(this.#total, "change")} seen${this.#total > ROWS_MAX ? `; these are the last ${ROWS_MAX}` : ""}.`)),
        html("div", {class: "row"},
          button(this.#isWanted ? "Stop" : "Watch", () => this.#isWanted ? this.#stop("Stopped.") : this.#follow("Starting…")),
          this.#start !== undefined && button("Clear", () => this.#clear()))),
      this.#gaps.map(text => html("p", {}, state("warn", text))),
      this.#changes.length > 0 && changeTable(this.#changes));
  }

  #stop(why) {
    this.#running?.abort();
    [this.#isWanted, this.#running, this.#status] = [false, undefined, why];
    this.#draw();
  }

  #clear() {
    const wasWanted = this.#isWanted;
    [this.#changes, this.#gaps, this.#total, this.#start, this.#next] = [[], [], 0, undefined, new Map()];
    this.#stop();
    if (wasWanted) this.#follow("Starting…");
  }

  #noteGap(text) {
    this.#gaps = [...new Set([...this.#gaps, text])].slice(-GAPS_MAX);
  }

  // Returns false if the range has to be asked for again.
  #take(answer, range) {
    const revision = BigInt(answer.header?.revision ?? 0), next = this.#next.get(range.id) ?? this.#start;
    if (answer.compact_revision) {
      const kept = BigInt(answer.compact_revision);
      this.#noteGap(`A compaction has made a gap: changes from revision ${next} to ${kept - 1n} may be missing.`);
      this.#next.set(range.id, kept);
      return false;
    }
    if (answer.canceled) throw new Failure(403, {message: answer.cancel_reason ?? "The member has ended it"});
    if (answer.created && next > revision + 1n) {
      throw new Failure(400, {message: `This member is at revision ${revision}, and the watch at ${next - 1n}. After a restore, choose Clear`});
    }
    if (answer.created) {
      range.presentRevision = revision;
      this.#start ??= revision + 1n;
      this.#next.set(range.id, next ?? revision + 1n);
    } else {
      // Without events, the answer is a notice of progress.
      this.#next.set(range.id, BigInt(answer.events?.at(-1).kv.mod_revision ?? revision) + 1n);
    }
    const fresh = (answer.events ?? []).slice(-ROWS_MAX).map(event => changeOf(event, range.presentRevision));
    this.#total += answer.events?.length ?? 0;
    this.#changes = [...fresh.reverse(), ...this.#changes].sort(newestFirst).slice(0, ROWS_MAX);
    return true;
  }

  async #follow(status = this.#status) {
    const own = new AbortController();
    this.#running?.abort();
    [this.#isWanted, this.#running, this.#status] = this.#isPaused ? [true, undefined, "Paused."] : [true, own, status];
    this.#draw();
    if (this.#isPaused) return;
    try {
      const ranges = (await this.#ranges()).map(span => ({span, id: JSON.stringify(span)}));
      const requests = ranges.map(({span, id}, i) =>
        ({...span, watch_id: i + 1, start_revision: String(this.#next.get(id) ?? this.#start ?? 0), progress_notify: true}));
      for await (const answer of answersOf(requests, AbortSignal.any([this.#signal, own.signal]))) {
        if (this.#running !== own) return;
        if (!this.#take(answer, ranges[answer.watch_id - 1] ?? {})) return void this.#follow();
        this.#status = `Watching ${this.#subject}.`;
        if (!this.#isDrawDue) setTimeout(() => this.#draw(), DRAW_MS);
        this.#isDrawDue = true;
      }
    } catch (error) {
      if (this.#running !== own) return;
      if (error instanceof Flood) return this.#stop("Too much changes here to follow. Choose Clear, or a longer prefix.");
      if (!(error instanceof Failure)) reportError(error);
      own.abort();
      [this.#running, this.#dueAt] = [undefined, performance.now() + (error.restMs ?? 0)];
      this.#status = `Interrupted. ${error.isSilence ? "There is no connection" : error.message}. The watch resumes by itself.`;
      this.#draw();
    }
  }
}
