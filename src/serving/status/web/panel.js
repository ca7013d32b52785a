// How every view loads, refreshes and fails. A panel is a place for something that has to be fetched.
import {html, notice, show} from "./dom.js";

// A panel rests this many times as long as its question took, so that it never keeps a member busy.
const REST_FACTOR = 30, REST_MS_MAX = 30000;

// When a panel asks again by itself. After a failure, every kind does.
export const LIVE = "live"; // at each poll
export const COSTLY = "costly"; // never, so the page shows its age
export const TIMELESS = "timeless"; // never, because the answer cannot change

// `ask(report)` resolves to an answer, and `draw(answer, report)` returns or resolves to its nodes.
// `draw` may also fill other places, and return nothing.
export class Panel {
  node = html("div", {class: "stack"}, notice("Loading…"));
  askedAt; // when the answer on show was asked for; undefined if there is none
  #ask; #draw; #report;
  #turn = 0;
  #dueAt = 0;

  constructor(kind, ask, draw) {
    this.kind = kind;
    this.#ask = ask;
    this.#draw = draw;
  }

  // For each poll that the member has answered.
  async update(report) {
    this.#report = report;
    if (performance.now() >= this.#dueAt) await this.refresh();
  }

  // Of overlapping calls, the one that began last is shown.
  refresh = async () => {
    const turn = ++this.#turn, askedAt = Date.now(), start = performance.now();
    let took, nodes, failure;
    this.#dueAt = Infinity;
    try {
      const answer = await this.#ask(this.#report).finally(() => took = performance.now() - start);
      nodes = await this.#draw(answer, this.#report);
    } catch (error) {
      if (error.status === undefined) reportError(error);
      failure = error;
    }
    if (turn !== this.#turn) return;
    const restMs = failure?.restMs || Math.min(REST_FACTOR * took, REST_MS_MAX);
    if (failure || this.kind === LIVE) this.#dueAt = performance.now() + restMs;
    const problem = failure && html("p", {class: "notice bad", role: "alert"}, failure.message);
    // What was last heard stays while the member is silent. After a refusal, it may no longer be seen.
    if (failure?.isSilence && this.askedAt !== undefined && this.kind !== TIMELESS) return;
    this.askedAt = failure ? undefined : askedAt;
    show(this.node, problem ?? nodes);
    this.node.hidden = !this.node.firstChild;
  };
}
