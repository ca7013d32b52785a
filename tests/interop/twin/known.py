"""Findings that we accept. docs/differences.md lists them under "Under trouble", with their reasons."""
import collections

from story import OUTAGES

Finding = collections.namedtuple("Finding", "story client kind measure ours theirs")  # the last two: all rows
SETTLE_S = 6  # a member counts as healthy again so long after its trouble
ETCD_LINGERS_S = 8
SESSION_TTL_S = 10


def our_errors_are(finding, *texts):
    return all(any(text in error for text in texts) for error in finding.ours[finding.client + " " + finding.kind].errors)


def endpoints_of(finding):
    return {member for client in finding.story.clients if client.name == finding.client for member in client.members}


def its_member_is_removed(finding):
    """As the operator has ordered. etcd may have dropped, refused or delayed that command."""
    targets = [{c.target} for c in finding.story.commands if c.kind == "remove"]
    return endpoints_of(finding) in targets and finding.ours["operator remove"].successes


def a_risky_change_is_refused(finding):
    if finding.kind not in ("add-voter", "remove") or finding.measure != "failures":
        return False
    commands = finding.story.commands
    sick = any(t.at <= commands[0].at <= t.at + t.seconds + SETTLE_S for t in finding.story.troubles
               if t.kind not in ("stalled-client", "long-links", "slow-disk"))
    overlap = sum(c.kind in ("add-voter", "add-learner", "grow", "remove") for c in commands) > 1
    return (sick or overlap) and our_errors_are(finding, "unhealthy cluster", "not enough started members")


def both_say_no_leader(finding):
    """The client gives up after 100 tries, which last longer with the slower server."""
    return (finding.kind == "leader-get" and finding.measure == "failures" and our_errors_are(finding, "no leader") and
            any("no leader" in error for error in finding.theirs[finding.client + " leader-get"].errors))


def another_learner_came_first(finding):
    rivals = [c for c in finding.story.commands if c.kind in ("add-learner", "grow")]
    return (finding.kind in ("add-learner", "grow") and finding.measure == "failures" and len(rivals) > 1 and
            our_errors_are(finding, "too many learner"))


def a_hung_leader_has_handed_over(finding):
    """With etcd it still leads, so that a move to it has nothing to do."""
    hung = any(c.kind == "move-leader" and t.kind == "hung-disk" and c.target in t.members and
               t.at < c.at < t.at + t.seconds for c in finding.story.commands for t in finding.story.troubles)
    return finding.kind == "move-leader" and hung and our_errors_are(finding, "leader transfer took too long")


def a_needed_member_stops_at_once(finding):
    story, row = finding.story, finding.client + " " + finding.kind
    needed = any(stop.kind == "stopped" and other.kind in ("dead", "frozen", "cut", "deaf") and
                 other.at < stop.at < other.at + other.seconds and len({*stop.members, *other.members}) > story.size // 2
                 for stop in story.troubles for other in story.troubles)
    return (needed and finding.measure == "pause" and
            finding.ours[row].pause_s(story.seconds) < finding.theirs[row].pause_s(story.seconds) + ETCD_LINGERS_S)


def no_lease_is_renewed_without_a_quorum(finding):
    """A session renews after each third of its TTL, so one last renewal decides about an outage of this length."""
    return finding.kind == "session" and finding.measure == "failures" and any(
        t.kind in OUTAGES and len(t.members) > finding.story.size // 2 and SESSION_TTL_S * 2 / 3 < t.seconds < SESSION_TTL_S
        for t in finding.story.troubles)


RULES = (its_member_is_removed, a_risky_change_is_refused, both_say_no_leader,
         another_learner_came_first, a_hung_leader_has_handed_over,
         a_needed_member_stops_at_once, no_lease_is_renewed_without_a_quorum)


def reason_for(finding):
    """None if the finding is not accepted."""
    return next((rule.__name__.replace("_", " ") for rule in RULES if rule(finding)), None)
