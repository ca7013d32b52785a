// The frame of the status page: it polls the member, shows the verdict, asks for a password, and opens
// the view that the address names.
//
// A view is a module with open({parameters, signal}), which returns {nodes, parts}. `signal` aborts
// when the view is closed. The parts are panels (panel.js) and watches; their `update` gets each report.
// Everything in a view belongs to one history of the cluster.
import * as clients from "./clients.js";
import {$, button, card, code, heading, html, notice, show, state} from "./dom.js";
import * as events from "./events.js";
import {ago, clock, duration} from "./format.js";
import * as key from "./key.js";
import * as keys from "./keys.js";
import * as lease from "./lease.js";
import * as leases from "./leases.js";
import * as lock from "./lock.js";
import * as locks from "./locks.js";
import * as overview from "./overview.js";
import {COSTLY, TIMELESS} from "./panel.js";
import {hasHistoryId, hasLeader, historyOf, nameOf, startOf} from "./report.js";
import {currentRoute, href, remember} from "./route.js";
import {dropToken, fetchReport, hasToken, keepToHistory, signIn, whenOutdated} from "./session.js";
import * as space from "./space.js";
import {plain, visible} from "./text.js";
import {noAnswer, noQuorum, verdictOf} from "./verdict.js";

const POLL_MS = 2000, LIVE_MS = 6000, TICK_MS = 1000, SCROLL_MS = 100;
const CANNOT_SIGN_IN = "Signing in needs a quorum, and this member cannot work with one now.";

// A page with `tab` has none of its own. The member checks `needsGateway` and `needsRoot` too.
const PAGES = new Map(Object.entries({
  "": {title: "Overview", view: overview},
  events: {title: "Events", view: events},
  space: {title: "Space", view: space, needsGateway: true, needsRoot: true},
  clients: {title: "Clients", view: clients, needsGateway: true, needsRoot: true},
  keys: {title: "Keys", view: keys, needsGateway: true},
  key: {title: "Key", view: key, needsGateway: true, tab: "keys"},
  leases: {title: "Leases", view: leases, needsGateway: true},
  lease: {title: "Lease", view: lease, needsGateway: true, tab: "leases"},
  locks: {title: "Locks", view: locks, needsGateway: true},
  lock: {title: "Lock", view: lock, needsGateway: true, tab: "locks"},
}));

let report = null; // the newest; null while nobody is signed in
let reportedAt = 0;
let current = null; // the open view: {id, closer, parts, firstUpdate, hasLoaded}
let verdict = null;
let known; // the newest IDs that a report has had: {cluster, history}
let isPaused = false;
let isStale = false; // the newest poll has failed
let user; // whom the page last showed as signed in; undefined if anybody may be next
let isFormKept = false; // only a person closes the form
let turn = 0; // of the polls; only the newest counts
let scrollTimer;

// ── Views ──

function currentPage() {
  const {page, parameters} = currentRoute();
  const name = PAGES.has(page) ? page : "";
  return {name, parameters, ...PAGES.get(name)};
}

function refusalOf(page) {
  if (page.needsGateway && !report.gateway) {
    return notice("This member runs with ", code("--enable-grpc-gateway=false"), ", so it tells browsers nothing of keys or clients.");
  }
  return page.needsRoot && !report.is_root && notice("This page names the keys and clients of all users, so it needs the role root.");
}

function closeView() {
  clearTimeout(scrollTimer);
  current?.closer.abort();
  current = null;
  $("view").replaceChildren();
}

// A view stays open for as long as the address, the history and the caller's rights stay the same.
function openView() {
  const id = JSON.stringify([historyOf(report), report.user, report.is_root, report.gateway]);
  if (id === current?.id) return;
  const hadFocus = $("view").contains(document.activeElement);
  closeView();
  const page = currentPage(), closer = new AbortController(), refusal = refusalOf(page);
  const {nodes, parts} = refusal ? {nodes: [heading(page.title, ""), card(false, refusal)], parts: []}
    : page.view.open({parameters: page.parameters, signal: closer.signal});
  current = {id, closer, parts};
  pauseParts();
  $("view").append(...nodes);
  show($("tabs"), [...PAGES].filter(([, {tab}]) => !tab).map(([name, {title}]) =>
    html("a", {href: href(name), "aria-current": name === (page.tab ?? page.name) && "page"}, title)));
  if (hadFocus) $("view").focus({preventScroll: true});
}

function pauseParts() {
  for (const part of current?.parts ?? []) part.setPaused?.(isPaused);
}

// The browser would restore the scroll position before there is anything to scroll.
async function updateView() {
  const view = current, update = Promise.all(view.parts.map(part => part.update(report)));
  view.firstUpdate ??= update;
  await update;
  if (view !== current) return;
  if (update === view.firstUpdate) {
    scrollTo(0, history.state?.scroll ?? 0);
    view.hasLoaded = true;
  }
  drawAge();
}

function saveScroll() {
  clearTimeout(scrollTimer);
  if (current?.hasLoaded && scrollY !== history.state?.scroll) history.replaceState({scroll: scrollY}, "");
}

// ── The frame ──

// Good news is shown on the overview alone.
function drawVerdict() {
  const shown = verdict && (verdict.tone !== "good" || currentPage().name === "");
  $("verdict").hidden = !shown;
  const subject = $("sign-in").hidden ? [verdict?.title, report && plain(nameOf(report, report.member_id))] : ["Sign in"];
  document.title = [...subject, "Coracle"].filter(Boolean).join(" · ");
  if (!shown) return;
  $("verdict").className = `card ${verdict.tone}`;
  show($("verdict"), html("h2", {}, state(verdict.tone, verdict.title)), verdict.sentences.map(text => html("p", {}, text)),
    verdict.steps && [html("h3", {}, "What to do"), html("ol", {}, verdict.steps.map(step => html("li", {}, step)))]);
}

// The page is as old as the oldest answer that it shows. Without a leader, even a new answer may be old.
function drawAge() {
  $("age").hidden = !current;
  if (!current) return;
  const shown = current.parts.filter(part => part.askedAt !== undefined && part.kind !== TIMELESS);
  const oldest = Math.min(reportedAt, ...shown.map(part => part.askedAt)), age = Date.now() - oldest;
  const isLive = age < LIVE_MS && !isPaused && !isStale && !shown.some(part => part.kind === COSTLY);
  const text = isLive ? "Live" : `As of ${clock(oldest)}, ${ago(age)}`;
  show($("age"), hasLeader(report) ? state(isLive ? "good" : "warn", text) : state("bad", "No leader: may be out of date"));
}

function setAsking(isAsking) {
  const wasAsking = !$("sign-in").hidden;
  $("sign-in").hidden = !isAsking;
  $("view").hidden = $("tabs").hidden = $("controls").hidden = isAsking;
  if (isAsking !== wasAsking) $(isAsking ? "user" : "view").focus({preventScroll: true});
  if (isAsking) return;
  $("password").value = "";
  $("cancel").hidden = true;
  show($("sign-in-note"));
  show($("sign-in-error"));
}

function draw() {
  setAsking(false);
  show($("name"), visible(nameOf(report, report.member_id)));
  show($("cluster"), `cluster ${report.cluster_id} · up\u00a0${duration(Math.max(report.now_ms - startOf(report), 1000) / 1000)}`);
  show($("caller"), report.user && ["Signed in as ", visible(report.user)]);
  $("sign-out").hidden = !report.auth_enabled || !hasToken();
  $("switch-user").hidden = !report.auth_enabled || hasToken();
  drawVerdict();
  openView();
  updateView();
}

// Nothing that the last user saw stays in the document.
function askForPassword(isLed) {
  report = null;
  closeView();
  dropToken();
  for (const id of ["name", "cluster", "caller", "verdict"]) show($(id));
  verdict = isLed === false ? noQuorum(CANNOT_SIGN_IN) : null;
  setAsking(true);
  drawVerdict();
  drawAge();
}

// Shows the form, and waits for a person. The member may go on answering as another user.
function endLogin(isLed) {
  if (user !== undefined && !isFormKept) {
    isFormKept = true;
    show($("sign-in-note"), "The member no longer accepts the earlier login.");
  }
  askForPassword(isLed);
}

// The notice stays until a person closes it. The revisions in the address are of the old history.
function noteHistory(answer) {
  const id = hasHistoryId(answer) ? answer.history_id : undefined;
  const hasEnded = known && (known.cluster !== answer.cluster_id || (id && known.history && id !== known.history));
  known = {cluster: answer.cluster_id, history: id ?? (hasEnded ? undefined : known?.history)};
  keepToHistory(answer.history_id);
  if (!hasEnded) return;
  remember({watch: "", revision: "", against: "", ...currentPage().name === "key" && {from: "", trail: ""}});
  show($("new-history"),
    html("div", {class: "row spread"}, html("h2", {}, state("warn", "The cluster’s history has changed")),
      button("Dismiss", () => $("new-history").hidden = true)),
    html("p", {}, `Since ${clock(Date.now())} this address serves a cluster that was restored, forced to start, or created anew. `,
      "What this page showed before may have been undone. It now shows only the new history."));
  $("new-history").hidden = false;
}

function take(answer, askedAt) {
  if (answer.auth_enabled && (isFormKept || (user !== undefined && answer.user !== user))) {
    endLogin(hasLeader(answer));
    if ($("sign-in-note").firstChild) show($("cancel"), "Go on as ", visible(answer.user));
    $("cancel").hidden = false;
    return;
  }
  user = answer.auth_enabled ? answer.user : undefined;
  [report, reportedAt, verdict, isFormKept] = [answer, askedAt, verdictOf(answer), false];
  noteHistory(answer);
  draw();
}

async function refresh() {
  const own = ++turn, askedAt = Date.now();
  const answer = await fetchReport().catch(error => error);
  if (own !== turn) return;
  isStale = answer instanceof Error;
  $("view").classList.toggle("stale", isStale);
  if (!isStale) {
    take(answer, askedAt);
  } else if (answer.status === 401) {
    endLogin(answer.hasLeader);
    $("cancel").hidden = true;
  } else {
    verdict = answer.status === 503 ? noQuorum(`${answer.message}. The page keeps trying.`) : noAnswer(answer.message);
    drawVerdict();
    drawAge();
  }
}

function acceptNextUser() {
  [user, isFormKept] = [undefined, false];
  return refresh();
}

async function poll() {
  try {
    if (!isPaused && !document.hidden) await refresh();
  } finally {
    setTimeout(poll, POLL_MS);
  }
}

$("sign-in").onsubmit = async event => {
  event.preventDefault();
  const password = $("password").value;
  $("password").value = "";
  show($("sign-in-error"));
  try {
    await signIn($("user").value, password);
  } catch (error) {
    show($("sign-in-error"), error.status === 503 ? `${CANNOT_SIGN_IN} Try another member.` : error.message);
    return;
  }
  await acceptNextUser();
};
$("cancel").onclick = acceptNextUser;
$("sign-out").onclick = () => location.reload();
$("switch-user").onclick = () => {
  isFormKept = true;
  askForPassword();
  show($("cancel"), "Cancel");
  $("cancel").hidden = false;
};
$("pause").onclick = () => {
  isPaused = !isPaused;
  show($("pause"), isPaused ? "Resume" : "Pause");
  pauseParts();
  drawAge();
};
// A reader can still move about in a pause, and no poll would notice.
whenOutdated(() => isPaused && refresh());
window.onhashchange = () => {
  if (!report) return;
  current.id = null;
  draw();
};
// `hashchange` comes later. Until then, the timer would save the old view's position for the new address.
window.onpopstate = () => clearTimeout(scrollTimer);
history.scrollRestoration = "manual";
window.onscroll = () => {
  clearTimeout(scrollTimer);
  scrollTimer = setTimeout(saveScroll, SCROLL_MS);
};
addEventListener("click", saveScroll, {capture: true}); // a link may be followed before the timer ends
setInterval(drawAge, TICK_MS);
poll();
