// The frame of the status page: it polls the member, shows the verdict, asks for a password, and opens
// the view that the address names.
//
// A view is a module with open({parameters, signal}), which returns {nodes, update}. `signal` aborts
// when the view is closed. If there is an `update`, it gets each report, and never overlaps itself.
import * as clients from "./clients.js";
import {$, card, code, heading, html, notice, show, state} from "./dom.js";
import * as events from "./events.js";
import {duration} from "./format.js";
import * as key from "./key.js";
import * as keys from "./keys.js";
import * as leases from "./leases.js";
import * as locks from "./locks.js";
import * as overview from "./overview.js";
import {nameOf, startOf} from "./report.js";
import {currentRoute, href} from "./route.js";
import {fetchReport, hasToken, signIn} from "./session.js";
import * as space from "./space.js";
import {plain, visible} from "./text.js";
import {noAnswer, noQuorum, verdictOf} from "./verdict.js";

const POLL_MS = 2000;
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
  locks: {title: "Locks", view: locks, needsGateway: true},
}));

let report = null; // the newest; null while nobody is signed in
let current = null; // the open view: {id, closer, update, isBusy}
let verdict = null;
let isPaused = false;
let isSwitchingUser = false;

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
  current?.closer.abort();
  current = null;
  $("view").replaceChildren();
}

// A view stays open for as long as the address and the caller's rights stay the same.
function openView() {
  const id = JSON.stringify([location.hash, report.user, report.is_root, report.gateway]);
  if (id === current?.id) return;
  const hadFocus = $("view").contains(document.activeElement);
  closeView();
  const page = currentPage(), closer = new AbortController(), refusal = refusalOf(page);
  const {nodes, update} = refusal ? {nodes: [heading(page.title, ""), card(false, refusal)]}
    : page.view.open({parameters: page.parameters, signal: closer.signal});
  current = {id, closer, update};
  $("view").append(...nodes);
  show($("tabs"), [...PAGES].filter(([, {tab}]) => !tab).map(([name, {title}]) =>
    html("a", {href: href(name), "aria-current": name === (page.tab ?? page.name) && "page"}, title)));
  if (hadFocus) $("view").focus({preventScroll: true});
}

async function updateView() {
  const view = current;
  if (!view.update || view.isBusy) return;
  view.isBusy = true;
  try {
    await view.update(report);
  } catch (error) {
    // If the member has failed or the token has ended, the next poll says so.
    if (error.status === undefined && !view.closer.signal.aborted) reportError(error);
  }
  view.isBusy = false;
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

function setAsking(isAsking) {
  const wasAsking = !$("sign-in").hidden;
  $("sign-in").hidden = !isAsking;
  $("view").hidden = $("tabs").hidden = $("controls").hidden = isAsking;
  if (isAsking !== wasAsking) $(isAsking ? "user" : "pause").focus();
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
function askForPassword(hasLeader) {
  report = null;
  closeView();
  for (const id of ["name", "cluster", "caller", "verdict"]) show($(id));
  verdict = hasLeader === false ? noQuorum(CANNOT_SIGN_IN) : null;
  setAsking(true);
  drawVerdict();
}

async function refresh() {
  const hadToken = hasToken();
  const answer = await fetchReport().catch(error => error);
  if (isSwitchingUser || (hasToken() && !hadToken)) return; // it was asked for another user
  $("view").classList.toggle("stale", answer instanceof Error);
  if (!(answer instanceof Error)) {
    report = answer;
    verdict = verdictOf(report);
    draw();
  } else if (answer.status === 401) {
    askForPassword(answer.hasLeader);
  } else {
    verdict = answer.status === 503 ? noQuorum(`${answer.message}. The page keeps trying.`) : noAnswer(answer.message);
    drawVerdict();
  }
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
  isSwitchingUser = false;
  await refresh();
};
$("sign-out").onclick = () => location.reload();
$("switch-user").onclick = () => {
  isSwitchingUser = true;
  askForPassword();
};
$("pause").onclick = () => {
  isPaused = !isPaused;
  show($("pause"), isPaused ? "Resume" : "Pause");
};
window.onhashchange = () => {
  if (!report) return;
  draw();
  scrollTo(0, 0);
};
poll();
