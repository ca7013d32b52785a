// The status page. It polls /status/data (report.h) and draws it. Text from the server enters the
// document only as text nodes, and the page's security policy forbids assigning HTML.

const POLL_MS = 2000;
const TIMEOUT_MS = 10000;
const CHART_MS = 5 * 60 * 1000;
// The same thresholds as in packaging/monitoring/alerts.yml.
const QUOTA_SHARE = 0.8, CLOCK_S = 1, CERTIFICATE_S = 14 * 86400;
const UNKNOWN = "–";

// ── Elements and numbers ──

const $ = id => document.getElementById(id);

function fill(node, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) node.setAttribute(name, value);
  node.append(...children);
  return node;
}
const html = (tag, attributes, ...children) => fill(document.createElement(tag), attributes, children);
const svg = (tag, attributes, ...children) =>
  fill(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes, children);

// Keeps nodes that have not changed, so that selections stay and screen readers do not repeat them.
function update(parent, nodes) {
  while (parent.childNodes.length > nodes.length) parent.lastChild.remove();
  nodes.forEach((node, i) => {
    const old = parent.childNodes[i];
    if (!old) parent.append(node);
    else if (old.cloneNode().isEqualNode(node.cloneNode())) update(old, [...node.childNodes]);
    else old.replaceWith(node);
  });
}
const show = (id, ...children) => update($(id), [...html("div", {}, ...children).childNodes]);

function count(n) {
  return Number.isFinite(n) ? n.toLocaleString("en", {maximumFractionDigits: n < 10 ? 1 : 0}) : UNKNOWN;
}
function scaled(n, units) {
  const [size, unit] = units.find(([size]) => n >= size) ?? units.at(-1);
  return Number.isFinite(n) ? `${count(n / size)}\u00a0${unit}` : UNKNOWN;
}
const bytes = n => scaled(n, [[1e9, "GB"], [1e6, "MB"], [1e3, "kB"], [1, "B"]]);
const duration = s => scaled(s, [[86400, "d"], [3600, "h"], [60, "min"], [1, "s"], [1e-3, "ms"], [1e-6, "µs"]]);
const sum = numbers => numbers.reduce((a, b) => a + b, 0);

// ── Reading a report ──

function series(report, name, labels = /^/) {
  return report.metrics.filter(m => m.name === name && m.labels.match(labels));
}
const value = (...query) => series(...query)[0]?.value;
const label = (metric, name) => metric.labels.match(`${name}="([^"]*)"`)?.[1];

// How much `read`, summed over the matching series, grew from one report to the next.
function growth([before, after], read, ...query) {
  return sum(series(after, ...query).map(read)) - sum(series(before, ...query).map(read));
}

function requestRate(reports) {
  const seconds = (reports[1].monotonic_ms - reports[0].monotonic_ms) / 1000;
  const rate = (...query) => growth(reports, m => m.value, ...query) / seconds;
  const failed = rate("grpc_server_handled_total", /grpc_code="(?!OK|Canceled)/);
  return {value: rate("grpc_server_started_total"), note: `${count(failed)} failed`};
}

function latency(reports, ...query) {
  const upTo = end => growth(reports, m => sum(m.buckets.slice(0, end)), ...query);
  const total = upTo(Infinity);
  if (total <= 0) return {value: NaN, note: "idle"};
  const {bounds} = series(reports[1], ...query)[0];
  const p99 = bounds.find((_, i) => upTo(i + 1) >= 0.99 * total);
  return {
    value: growth(reports, m => m.sum, ...query) / total,
    note: p99 ? `p99 ≤ ${duration(p99)}` : `p99 > ${duration(bounds.at(-1))}`,
  };
}

const probes = new Map(); // by member ID

// The mean of the newest probes. A mean since the member's start would hide a link that became slow.
function roundTripOf(id, histogram) {
  const now = {seconds: histogram.sum, count: sum(histogram.buckets)};
  const before = probes.get(id)?.count <= now.count ? probes.get(id) : {seconds: 0, count: 0};
  now.mean = now.count > before.count ? (now.seconds - before.seconds) / (now.count - before.count) : before.mean;
  probes.set(id, now);
  return now.mean;
}

function membersOf(report) {
  const members = report.members.map(member => {
    const common = {...member, name: member.name || member.id, started: member.name !== ""};
    if (member.id === report.member_id) {
      return {
        ...common,
        own: true,
        reachable: true,
        version: report.version,
        lag: report.unapplied,
        full: value(report, "coracle_disk_full"),
        stalled: value(report, "coracle_disk_stalled"),
        behind: report.behind,
      };
    }
    const to = `To="${member.id}"`;
    const version = value(report, "coracle_peer_version_number", to);
    const lag = value(report, "coracle_peer_lag_entries", to);
    const [trips] = series(report, "etcd_network_peer_round_trip_time_seconds", to);
    const reachable = value(report, "etcd_network_active_peers", `Remote="${member.id}"`) === 1;
    return {
      ...common,
      reachable,
      version: version ? [1e6, 1e3, 1].map(unit => Math.floor(version / unit) % 1000).join(".") : UNKNOWN,
      lag: reachable && lag >= 0 ? lag : NaN,
      full: value(report, "coracle_peer_disk_full", to),
      stalled: value(report, "coracle_peer_disk_stalled", to),
      behind: !value(report, "coracle_peer_healthy", to),
      roundTrip: reachable && trips ? roundTripOf(member.id, trips) : NaN,
      clock: Math.abs(value(report, "coracle_peer_clock_offset_seconds", to)),
    };
  });
  return members.sort((a, b) => a.name.localeCompare(b.name, "en", {numeric: true}));
}

function certificatesOf(report) {
  const kinds = {own: "certificate", dial: "dial certificate", ca: "authority"};
  return series(report, "coracle_tls_certificate_expiry_seconds", /certificate="(own|dial|ca)"/).map(m => ({
    name: `${label(m, "side") === "peer" ? "Peer" : "Client"} ${kinds[label(m, "certificate")]}`,
    text: m.value > 0 ? `${duration(m.value)} left` : "expired",
    tone: m.value <= 0 ? "bad" : m.value < CERTIFICATE_S ? "warn" : "",
  }));
}

function quotaOf(report) {
  const used = value(report, "etcd_mvcc_db_total_size_in_use_in_bytes");
  const limit = value(report, "etcd_server_quota_backend_bytes");
  return {used, limit, share: limit > 0 ? used / limit : 0};
}

// ── What is wrong ──

const ALARM_ADVICE = {
  NOSPACE: "Writes are refused. Delete keys and compact, or free the disk; then run “etcdctl alarm disarm”.",
  CORRUPT: "Its data differs from the majority’s. Replace that member.",
};

// Yields [tone, sentence].
function* problemsOf(report, members) {
  if (report.leader_id === "0") yield ["bad", "This member has no leader. It cannot serve writes."];
  for (const alarm of report.alarms) {
    const name = members.find(m => m.id === alarm.member_id)?.name ?? alarm.member_id;
    yield ["bad", `Alarm ${alarm.type} on ${name}. ${ALARM_ADVICE[alarm.type] ?? ""}`];
  }
  for (const member of members) {
    const [tone, disk] = member.own ? ["bad", "This member’s disk"] : ["warn", `The disk of ${member.name}`];
    if (!member.reachable) yield ["warn", `${member.name} is unreachable from this member.`];
    else if (member.full) yield [tone, `${disk} is full.`];
    else if (member.stalled) yield [tone, `${disk} does not answer.`];
    else if (member.behind && report.leader_id !== "0") yield ["warn", `${member.name} is behind.`];
    if (member.clock > CLOCK_S) yield ["warn", `The clock of ${member.name} differs by ${duration(member.clock)}.`];
  }
  const {share} = quotaOf(report);
  if (share > QUOTA_SHARE) yield ["warn", `${count(share * 100)}% of the quota is in use.`];
  for (const {name, text, tone} of certificatesOf(report)) {
    if (tone) yield [tone, `${name}: ${text}.`];
  }
  if (series(report, "coracle_tls_files_stale").some(m => m.value)) {
    yield ["warn", "New certificate files are unusable. The log says why."];
  }
}

function healthOf(report, member) {
  const alarm = report.alarms.find(a => a.member_id === member.id);
  if (!member.reachable) return ["bad", member.started ? "Unreachable" : "Not started"];
  if (alarm) return ["bad", alarm.type];
  if (member.full) return ["bad", "Disk full"];
  if (member.stalled) return ["bad", "Disk stalled"];
  if (report.leader_id === "0") return member.own ? ["bad", "No leader"] : ["warn", "Reachable"];
  return member.behind ? ["warn", "Behind"] : ["good", "Healthy"];
}

// ── Drawing ──

function showVerdict(tone, title, sentences) {
  $("verdict").className = `card ${tone}`;
  $("verdict").hidden = false;
  show("verdict", html("h2", {class: "state"}, title), ...sentences.map(text => html("p", {}, text)));
  document.title = [title, $("name").textContent, "Coracle"].filter(Boolean).join(" · ");
}

function marginOf(report) {
  const spare = value(report, "coracle_failure_tolerance");
  if (spare === undefined) return "";
  if (spare < 0) return "This member sees no majority of healthy members.";
  if (spare === 0) return "The cluster cannot afford to lose a member.";
  return `The cluster can lose ${spare} member${spare > 1 ? "s" : ""} and keep working.`;
}

function drawVerdict(report, members) {
  const problems = [...problemsOf(report, members)];
  const sentences = [...problems.map(([, text]) => text), marginOf(report)];
  if (problems.some(([tone]) => tone === "bad")) showVerdict("bad", "Failing", sentences);
  else if (problems.length) showVerdict("warn", "Needs attention", sentences);
  else showVerdict("good", "Healthy", [`No alarms. ${marginOf(report)}`]);
}

function drawMembers(report, members) {
  const columns = Object.entries({
    "Member": m => html("div", {}, html("strong", {}, html("bdi", {}, m.name)),
      html("span", {class: "quiet"}, m.own ? " (this member)" : ""),
      html("small", {}, [m.id, ...m.urls].join(" · "))),
    "Role": m => m.id === report.leader_id ? html("span", {class: "leader"}, "Leader")
      : m.learner ? "Learner" : "Follower",
    "Health": m => {
      const [tone, text] = healthOf(report, m);
      return html("span", {class: `state ${tone}`}, text);
    },
    "Version": m => m.version,
    "Lag (entries)": m => count(m.lag),
    "Round trip": m => duration(m.roundTrip),
  });
  show("columns", html("tr", {}, ...columns.map(([name]) => html("th", {scope: "col"}, name))));
  show("members", ...members.map(member =>
    html("tr", {}, ...columns.map(([name, cell]) => html("td", {"data-label": name}, cell(member))))));
}

const REQUESTS = "etcd_server_request_duration_seconds";
const charts = [
  {title: "Requests/s", format: count, measure: requestRate},
  {title: "Read latency", format: duration, measure: r => latency(r, REQUESTS, /"(Range|ReadonlyTxn)"/)},
  {title: "Write latency", format: duration, measure: r => latency(r, REQUESTS, /"(Put|DeleteRange|Txn)"/)},
  {title: "Disk sync", format: duration, measure: r => latency(r, "etcd_disk_wal_fsync_duration_seconds")},
].map(chart => ({...chart, points: []}));

function addPoints(before, after) {
  const at = performance.now();
  // Counters begin at zero after a restart, and a load balancer may switch members.
  const life = report => `${report.member_id} ${value(report, "process_start_time_seconds")}`;
  const comparable = before && life(before) === life(after);
  if (!comparable) probes.clear();
  for (const chart of charts) {
    const point = comparable ? chart.measure([before, after]) : {value: NaN, note: "measuring"};
    chart.points = [...chart.points.filter(p => at - p.at <= CHART_MS), {at, ...point}];
  }
}

function chartCard({title, format, points}) {
  const last = points.at(-1);
  const known = points.filter(p => Number.isFinite(p.value));
  const spanMs = Math.max(last.at - (known[0] ?? last).at, 20000);
  const peak = Math.max(...known.map(p => p.value));
  const runs = [[]]; // a point without a value leaves a gap
  for (const {at, value} of points) {
    if (Number.isFinite(value)) runs.at(-1).push([100 - 100 * (last.at - at) / spanMs, 100 - 95 * value / (peak || 1)]);
    else runs.push([]);
  }
  const paths = runs.filter(run => run.length).flatMap(run => [
    svg("path", {class: "area", d: `M${run[0][0]},100 L${run.join(" ")} V100`}),
    svg("path", {class: "line", d: `M${run[0]} L${run.join(" ")}`}),
  ]);
  return html("div", {class: "card"},
    html("h2", {}, title),
    html("p", {class: "figure"}, format(last.value), " ", html("small", {}, last.note)),
    svg("svg", {class: "chart", viewBox: "0 0 100 100", preserveAspectRatio: "none", "aria-hidden": true}, ...paths),
    html("p", {class: "quiet"}, known.length ? `peak ${format(peak)} in ${duration(spanMs / 1000)}` : "no data yet"));
}

function showFacts(id, facts) {
  show(id, ...facts.map(([name, text, tone = ""]) =>
    html("div", {}, html("dt", {}, name), html("dd", {class: tone}, text))));
}

function drawFacts(report) {
  const mvcc = name => value(report, `etcd_debugging_mvcc_${name}`);
  const {used, limit, share} = quotaOf(report);
  show("in-use", bytes(used), " ", html("small", {}, limit > 0 ? `of ${bytes(limit)} quota` : "no quota"));
  $("quota").classList.toggle("warn", share > QUOTA_SHARE);
  $("quota").firstChild.style.width = `${Math.min(share, 1) * 100}%`;
  showFacts("store", [
    ["Keys", count(mvcc("keys_total"))],
    ["On disk", bytes(value(report, "etcd_mvcc_db_total_size_in_bytes"))],
    ["Memory", bytes(value(report, "process_resident_memory_bytes"))],
  ]);
  const compacted = mvcc("compact_revision"), compactedAt = mvcc("db_compaction_last");
  showFacts("history", [
    ["Revision", count(mvcc("current_revision"))],
    ["Compacted up to", compacted > 0 ? count(compacted) : "never"],
    ["Last compaction", compactedAt ? `${duration(Math.max(report.now_s - compactedAt, 1))} ago` : UNKNOWN],
    ["Raft term", count(report.term)],
  ]);
  showFacts("clients", [
    ["Leases", count(value(report, "coracle_leases"))],
    ["Watchers", count(mvcc("watcher_total"))],
    ["Slow watchers", count(mvcc("slow_watcher_total"))],
    ["Watch streams", count(mvcc("watch_stream_total"))],
  ]);
  const certificates = certificatesOf(report).map(c => [c.name, c.text, c.tone]);
  showFacts("security", [
    ["Authentication", report.auth_enabled ? "on" : "off"],
    ...(certificates.length ? certificates : [["TLS", "off"]]),
  ]);
}

function draw(report) {
  const members = membersOf(report);
  const uptime = Math.max(report.now_s - value(report, "process_start_time_seconds"), 1);
  show("name", members.find(m => m.own)?.name ?? report.member_id);
  show("identity", `cluster ${report.cluster_id}`, ` · up\u00a0${duration(uptime)}`);
  show("updated", `As this member saw it at ${new Date().toLocaleTimeString()}. Latencies are means.`);
  drawVerdict(report, members);
  drawMembers(report, members);
  show("charts", ...charts.map(chartCard));
  drawFacts(report);
}

// ── Polling and signing in ──

const CANNOT_SIGN_IN = "Signing in needs a quorum, and this member cannot work with one now. " +
  "A majority may be down, or this member is cut off or has trouble with its disk. Try another member.";

let token = ""; // kept in memory only
let previous = null;
let paused = false;

function setSignedIn(signedIn) {
  const wasAsking = !$("sign-in").hidden;
  $("sign-in").hidden = signedIn;
  $("content").hidden = $("verdict").hidden = $("pause").hidden = !signedIn;
  $("sign-out").hidden = !signedIn || !token;
  if (!signedIn) document.title = "Sign in · Coracle";
  if (wasAsking === signedIn) $(signedIn ? "pause" : "user").focus();
}

async function refresh() {
  const sent = token, before = previous;
  previous = null;
  try {
    const headers = sent ? {Authorization: sent} : {};
    const response = await fetch("data", {headers, signal: AbortSignal.timeout(TIMEOUT_MS)});
    if (sent !== token) return;
    if (response.status === 401) {
      token = "";
      setSignedIn(false);
      return;
    }
    if (response.status === 503) {
      $("content").classList.add("stale");
      showVerdict("bad", "No quorum", ["This member has not caught up with a majority. The page keeps trying."]);
      return;
    }
    if (!response.ok) throw new Error(`HTTP status ${response.status}`);
    previous = await response.json();
    addPoints(before, previous);
    draw(previous);
    setSignedIn(true);
    $("content").classList.remove("stale");
  } catch (error) {
    $("content").classList.add("stale");
    showVerdict("bad", "No answer", [`This member does not answer (${error.message}). The page keeps trying.`]);
  }
}

async function signIn(event) {
  event.preventDefault();
  const body = JSON.stringify({name: $("user").value, password: $("password").value});
  $("password").value = "";
  show("sign-in-error");
  try {
    const response = await fetch("login", {method: "POST", body, signal: AbortSignal.timeout(3 * TIMEOUT_MS)});
    if (response.status === 503) throw new Error(CANNOT_SIGN_IN);
    const answer = await response.json();
    if (!response.ok) throw new Error(answer.message);
    token = answer.token;
    await refresh();
  } catch (error) {
    show("sign-in-error", error.message.replace("etcdserver: ", ""));
  }
}

async function poll() {
  if (paused || document.hidden) previous = null;
  else await refresh();
  setTimeout(poll, POLL_MS);
}

$("sign-in").addEventListener("submit", signIn);
$("sign-out").addEventListener("click", () => location.reload());
$("pause").addEventListener("click", () => {
  paused = !paused;
  show("pause", paused ? "Resume" : "Pause");
});
poll();
