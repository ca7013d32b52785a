// Shows the member’s list of problems. A verdict is {tone, title, sentences, steps}.
import {code, html} from "./dom.js";
import {plural} from "./format.js";
import {hasLeader, membersOf, problemsOf, value} from "./report.js";
import {href} from "./route.js";
import {visible} from "./text.js";

const quorumSteps = () => [
  "Start the members that are down. With their data, nothing is lost.",
  ["If they run, this member may be cut off. Open another member’s page, and run ", code("etcd doctor"),
    " on the hosts."],
  ["If they cannot start, run ", code("etcdctl recover"), " on this member’s host. It names the next step."],
];

export const noQuorum = (...sentences) => ({tone: "bad", title: "No quorum", sentences, steps: quorumSteps()});
export const noAnswer = message => ({tone: "bad", title: "No answer", sentences: [`${message}. The page keeps trying.`]});

const capital = text => text[0].toUpperCase() + text.slice(1);
const sentenceOf = ({name, text, kind}) => name ? [visible(name), ` ${text}. [${kind}]`] : `${capital(text)}. [${kind}]`;

function remediesOf(problems) {
  const steps = [...new Set(problems.map(p => p.remedy))].map(text => text.split("`").map((part, i) => i % 2 ? code(part) : part));
  if (problems.some(p => p.kind === "no-space")) steps.unshift(["See ", html("a", {href: href("space")}, "what takes the space"), "."]);
  return steps;
}

// What an alarm means for clients, whatever the members' health.
const EFFECTS = {"no-space": "The cluster refuses writes that need space.", corrupt: "The cluster refuses reads and writes."};

function marginOf(report, fails) {
  const spare = value(report, "coracle_failure_tolerance");
  if (spare === undefined) return "";
  if (spare < 0) return "This member sees no majority of healthy members.";
  if (spare === 0) return "The cluster cannot afford to lose a member.";
  return `The cluster can lose ${plural(spare, "member")} and keep ${fails ? "its quorum" : "working"}.`;
}

function leaderless(members, sentences) {
  const voters = members.filter(m => !m.learner);
  const reached = voters.filter(m => m.reachable).length, needed = Math.floor(voters.length / 2) + 1;
  const effect = "This member has no leader. It serves no writes, and its keys may be out of date.";
  const tally = `It reaches ${reached} of ${plural(voters.length, "voter")}, and a leader needs ${needed}. [no-leader]`;
  if (reached < needed) return noQuorum(`${effect} ${tally}`, ...sentences);
  const advice = ["An election should end within seconds. If it does not, run ", code("etcd doctor"), " on the hosts."];
  return {tone: "bad", title: "No leader", sentences: [`${effect} ${tally}`, ...sentences, advice]};
}

export function verdictOf(report) {
  const problems = problemsOf(report).filter(p => p.kind !== "no-leader");
  const sentences = problems.map(sentenceOf), steps = remediesOf(problems);
  // The steps for a lost quorum could destroy the side that has the data.
  if (problems.some(p => p.kind === "split-brain")) return {tone: "bad", title: "Split brain", sentences, steps};
  if (!hasLeader(report)) return leaderless(membersOf(report), sentences);
  if (!problems.length) return {tone: "good", title: "Healthy", sentences: [`No alarms. ${marginOf(report)}`]};
  const fails = value(report, "coracle_failure_tolerance") < 0 || problems.some(p => p.tone === "bad");
  const [tone, title] = fails ? ["bad", "Failing"] : ["warn", "Needs attention"];
  const effects = [...new Set(problems.map(p => EFFECTS[p.kind]))].filter(Boolean);
  return {tone, title, sentences: [...sentences, ...effects, marginOf(report, fails)], steps};
}

// [tone, word] for one member of membersOf().
export function healthOf(report, member) {
  const problem = problemsOf(report).find(p => p.id === member.id && p.is_unhealthy);
  if (!member.reachable && !member.started) return ["bad", "Not started"];
  if (problem) return [problem.tone, capital(problem.kind.replaceAll("-", " "))];
  return hasLeader(report) ? ["good", "Healthy"] : ["warn", "Reachable"];
}
