// What is wrong, and what to do. A verdict is {tone, title, sentences, steps}.
import {code, html} from "./dom.js";
import {count, duration, plural} from "./format.js";
import {CLOCK_S, QUOTA_SHARE, certificatesOf, hasLeader, membersOf, nameOf, quotaOf, series, value} from "./report.js";
import {href} from "./route.js";
import {visible} from "./text.js";

const alarmAdvice = type => ({
  NOSPACE: ["Writes are refused. See ", html("a", {href: href("space")}, "what takes the space"),
    ". Delete keys and compact, or free the disk; then run ", code("etcdctl alarm disarm"), "."],
  CORRUPT: "Its data differs from the majority’s. Save a snapshot of that member, which may have the newest data, before you replace it.",
})[type];

const quorumSteps = () => [
  "Start the members that are down. With their data, nothing is lost.",
  ["If they run, this member may be cut off. Open another member’s page, and run ", code("etcd doctor"),
    " on the hosts."],
  ["Only if a majority is gone for good, restart one survivor with ", code("--force-new-cluster"),
    ", or restore a backup. Read “A lost majority” in the manual first."],
];

export const noQuorum = (...sentences) => ({tone: "bad", title: "No quorum", sentences, steps: quorumSteps()});
export const noAnswer = message => ({tone: "bad", title: "No answer", sentences: [`${message}. The page keeps trying.`]});

// The tones are the doctor’s: a stall or a lag may pass by itself.
function* memberProblems(report, member) {
  const name = () => visible(member.name);
  const disk = member.own ? "This member’s disk" : ["The disk of ", name()];
  if (!member.reachable) yield ["warn", [name(), " is unreachable from this member."]];
  else if (member.full) yield ["bad", [disk, " is full."]];
  else if (member.stalled) yield ["warn", [disk, " does not answer."]];
  else if (member.damaged) yield ["bad", ["The files of ", name(), " are damaged. Its log says whether it can repair them."]];
  else if (member.behind && hasLeader(report)) yield ["warn", [name(), " is behind."]];
  if (member.clock > CLOCK_S) yield ["warn", ["The clock of ", name(), ` differs by ${duration(member.clock)}.`]];
}

// Yields [tone, sentence].
function* problemsOf(report, members) {
  for (const {type, member_id: id} of report.alarms) {
    yield ["bad", [`Alarm ${type} on `, visible(nameOf(report, id)), ". ", alarmAdvice(type)]];
  }
  for (const member of members) yield* memberProblems(report, member);
  const {share} = quotaOf(report);
  if (share > QUOTA_SHARE) yield ["warn", `${count(share * 100)}% of the quota is in use.`];
  for (const {name, text, tone} of certificatesOf(report)) {
    if (tone) yield [tone, `${name}: ${text}.`];
  }
  if (series(report, "coracle_tls_files_stale").some(m => m.value)) {
    yield ["warn", "New certificate files are unusable. The log says why."];
  }
}

function marginOf(report) {
  const spare = value(report, "coracle_failure_tolerance");
  if (spare === undefined) return "";
  if (spare < 0) return "This member sees no majority of healthy members.";
  if (spare === 0) return "The cluster cannot afford to lose a member.";
  return `The cluster can lose ${plural(spare, "member")} and keep working.`;
}

function leaderless(members, sentences) {
  const voters = members.filter(m => !m.learner);
  const reached = voters.filter(m => m.reachable).length, needed = Math.floor(voters.length / 2) + 1;
  const effect = "This member has no leader. It serves no writes, and its keys may be out of date.";
  const tally = `It reaches ${reached} of ${plural(voters.length, "voter")}, and a leader needs ${needed}.`;
  if (reached < needed) return noQuorum(`${effect} ${tally}`, ...sentences);
  const advice = ["An election should end within seconds. If it does not, run ", code("etcd doctor"), " on the hosts."];
  return {tone: "bad", title: "No leader", sentences: [`${effect} ${tally}`, ...sentences, advice]};
}

export function verdictOf(report) {
  const members = membersOf(report);
  const problems = [...problemsOf(report, members)];
  const sentences = problems.map(([, sentence]) => sentence);
  if (!hasLeader(report)) return leaderless(members, sentences);
  if (!problems.length) return {tone: "good", title: "Healthy", sentences: [`No alarms. ${marginOf(report)}`]};
  const fails = value(report, "coracle_failure_tolerance") < 0 || problems.some(([tone]) => tone === "bad");
  const [tone, title] = fails ? ["bad", "Failing"] : ["warn", "Needs attention"];
  return {tone, title, sentences: [...sentences, marginOf(report)]};
}

// [tone, word] for one member of membersOf().
export function healthOf(report, member) {
  const alarm = report.alarms.find(a => a.member_id === member.id);
  if (!member.reachable) return ["bad", member.started ? "Unreachable" : "Not started"];
  if (alarm) return ["bad", alarm.type];
  if (member.full) return ["bad", "Disk full"];
  if (member.stalled) return ["bad", "Disk stalled"];
  if (member.damaged) return ["bad", "Damaged"];
  if (!hasLeader(report)) return member.own ? ["bad", "No leader"] : ["warn", "Reachable"];
  return member.behind ? ["warn", "Behind"] : ["good", "Healthy"];
}
