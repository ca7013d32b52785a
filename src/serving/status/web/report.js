// Reading /status/data (parts.h).
import {UNKNOWN, duration} from "./format.js";

export const series = (report, name, labels = /^/) => report.metrics.filter(m => m.name === name && m.labels.match(labels));
export const value = (...query) => series(...query)[0]?.value;
const label = (metric, name) => metric.labels.match(`${name}="([^"]*)"`)?.[1];

export const hasLeader = report => report.leader_id !== "0";
export const startOf = report => 1000 * value(report, "process_start_time_seconds");
// Changes with a restart, and if a load balancer switches members.
export const runOf = report => `${report.member_id} ${startOf(report)}`;
// Changes with a restore or a forced start. A member knows no ID at first, and beside etcd; each of its
// restarts may then be such a change.
export const hasHistoryId = report => report.history_id !== "0";
export const historyOf = report => `${report.cluster_id} ${hasHistoryId(report) ? report.history_id : runOf(report)}`;
export const nameOf = (report, id) => report.members.find(m => m.id === id)?.name || id;

export const problemsOf = report => (report.health.problems ?? []).map(problem => (
  {...problem, id: BigInt(problem.member_id ?? 0).toString(16), tone: problem.severity === "CRITICAL" ? "bad" : "warn"}));

const probes = new Map(); // by member ID

// The mean of the newest probes. A mean since the member's start would hide a link that became slow.
function roundTripOf(report, id, {sum, count}) {
  const known = probes.get(id);
  const before = known?.run === runOf(report) ? known : {sum: 0, count: 0};
  const mean = count > before.count ? (sum - before.sum) / (count - before.count) : before.mean;
  probes.set(id, {run: runOf(report), sum, count, mean});
  return mean;
}

function releaseOf(...query) {
  const running = series(...query).find(m => m.value);
  return running && label(running, "version");
}

function ownState(report) {
  return {
    own: true,
    reachable: true,
    version: report.version,
    release: releaseOf(report, "coracle_build_info"),
    lag: report.unapplied,
    replica: value(report, "coracle_is_read_replica"),
  };
}

function peerState(report, id) {
  const to = `To="${id}"`;
  const version = value(report, "coracle_peer_version_number", to);
  const lag = value(report, "coracle_peer_lag_entries", to);
  const [trips] = series(report, "etcd_network_peer_round_trip_time_seconds", to);
  const reachable = value(report, "etcd_network_active_peers", `Remote="${id}"`) === 1;
  return {
    reachable,
    version: version ? [1e6, 1e3, 1].map(unit => Math.floor(version / unit) % 1000).join(".") : UNKNOWN,
    release: releaseOf(report, "coracle_peer_build_info", to),
    lag: reachable && lag >= 0 ? lag : NaN,
    replica: value(report, "coracle_peer_is_read_replica", to),
    roundTrip: reachable && trips ? roundTripOf(report, id, trips) : NaN,
  };
}

// Each member as the reporting one sees it, by name.
export function membersOf(report) {
  return report.members.map(member => ({
    ...member,
    name: member.name || member.id,
    started: member.name !== "",
    ...member.id === report.member_id ? ownState(report) : peerState(report, member.id),
  })).sort((a, b) => a.name.localeCompare(b.name, "en", {numeric: true}));
}

export function certificatesOf(report) {
  const kinds = {own: "certificate", dial: "dial certificate", ca: "authority"};
  return series(report, "coracle_tls_certificate_expiry_seconds", /certificate="(own|dial|ca)"/).map(m => ({
    name: `${label(m, "side") === "peer" ? "Peer" : "Client"} ${kinds[label(m, "certificate")]}`,
    text: m.value > 0 ? `${duration(m.value)} left` : "expired",
  }));
}

export function quotaOf(report) {
  const used = value(report, "etcd_mvcc_db_total_size_in_use_in_bytes");
  const limit = value(report, "etcd_server_quota_backend_bytes");
  return {used, limit, share: limit > 0 ? used / limit : 0};
}
