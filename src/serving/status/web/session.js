// Talking to the member (status_page.h), as the signed-in user.

const TIMEOUT_MS = 10000;
const REFUSED_REST_MS = 10000; // each refusal is a record in the audit log
const SLOW_TIMEOUT_MS = 60000; // for questions that walk the store

let token = ""; // kept in memory only
let historyId = "0"; // of the last report
let onOutdated;

// The member then refuses questions if it holds another history, so that no view mixes two.
export const keepToHistory = id => historyId = id;
// Sets whom to call if an answer shows that the last report's login or history has ended.
export const whenOutdated = listener => onOutdated = listener;

export const hasToken = () => token !== "";
// Without a token, the member may still answer: as the user of a certificate, or of the dashboard.
export const dropToken = () => token = "";

// The path under `etcdctl dashboard`: /SECRET/HOST:PORT/.
export const isInDashboard = /^\/[0-9a-f]{32}\/[^/]+:\d+\/$/.test(location.pathname);

// `status` is HTTP's, or 0 if there was no answer. The dashboard says 502 for that.
export class Failure extends Error {
  constructor(status, body) {
    super(body.message.replace(/rpc error: code = \w+ desc = |etcdserver: |mvcc: /g, "").replace(/^./, first => first.toUpperCase()));
    this.status = status;
    this.isSilence = status === 0 || status === 502;
    this.restMs = status === 403 ? REFUSED_REST_MS : 0; // before the question is repeated
    this.hasLeader = body.has_leader;
  }
}

// A browser does not say where a request got stuck. The dashboard itself reports a member that is down.
function causeOf(error) {
  if (error.name === "TimeoutError" || error.name === "AbortError") {
    return "The request has timed out. If six tabs run a live watch, stop one: they can take all of the browser’s " +
      "connections to this address. Otherwise the network, a tunnel or the member hangs";
  }
  return isInDashboard ? "The browser cannot reach etcdctl dashboard. Check that it still runs, and any SSH tunnel to it"
    : `The browser cannot reach this address (${error.message}). The member, the network or a tunnel is down`;
}

function lost(error) {
  throw new Failure(0, {message: causeOf(error)});
}

const bodyOf = response => response.json().catch(lost);

async function send(url, options) {
  const response = await fetch(url, {cache: "no-store", ...options}).catch(lost);
  if (response.ok) return response;
  const body = await response.json().catch(() => null);
  const message = body?.message ?? body?.error?.message ?? `HTTP status ${response.status}`;
  throw new Failure(response.status, {...body, message});
}

const get = (path, query, signal) => send(`${path}?${Object.entries(query).map(pair => pair.join("=")).join("&")}`,
  {headers: token ? {Authorization: token} : {}, signal});

const question = (path, query, signal) => get(path, {...query, history: historyId}, signal).catch(error => {
  if (error.status === 401 || error.status === 409) onOutdated();
  throw error;
});

export const limited = (signal, ms) => AbortSignal.any([signal, AbortSignal.timeout(ms)]);

// A byte string as a parameter.
export const base64url = bytes => btoa(bytes).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");

export const fetchReport = () => get("data", {}, AbortSignal.timeout(TIMEOUT_MS)).then(bodyOf);

// One of the paths of parts.h.
export const ask = (path, query, signal) => question(path, query, limited(signal, SLOW_TIMEOUT_MS)).then(bodyOf);

// One of etcd's methods, with a message as the JSON gateway takes it.
export const call = (method, message, signal) => ask(method, {q: base64url(JSON.stringify(message))}, signal);

// A streaming method. Yields each message of its answer. `onBytes` is told what arrives, and may throw.
export async function* stream(method, messages, onBytes, signal) {
  const response = await question(method, {q: base64url(messages.map(m => JSON.stringify(m)).join(""))}, signal);
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  const read = () => reader.read().catch(lost);
  let line = "";
  for (let chunk = await read(); !chunk.done; chunk = await read()) {
    onBytes(chunk.value.length);
    const parts = chunk.value.split("\n");
    for (const part of parts.slice(0, -1)) {
      yield JSON.parse(line + part);
      line = "";
    }
    line += parts.at(-1);
  }
}

export async function signIn(name, password) {
  const body = JSON.stringify({name, password});
  const response = await send("login", {method: "POST", body, signal: AbortSignal.timeout(SLOW_TIMEOUT_MS)});
  token = (await bodyOf(response)).token;
}
