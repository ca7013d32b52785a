"""Differences that we accept. docs/reference/differences.md lists them: "Requests that can fail where etcd succeeds".

A rule names single calls, or a span of time, and never a whole row. The spans apply to both servers, so that etcd's
failures in them do not make room for others of ours.
"""
import itertools
import math

from story import OUTAGES, STOP_S

SETTLE_S = 6  # a member counts as healthy again so long after its trouble
SESSION_TTL_S = 10
PEER_TIMEOUT_S = 5  # a connection between members ends after so long a silence
TRIES_S = 3  # Go's client needs about so long for its 100 tries
SICKNESSES = (*OUTAGES, "deaf", "cut-link", "hung-disk", "full-disk")


class Row:
    """One kind of call of one client in one play. If the play is ours, `twin` is etcd's journal."""

    def __init__(self, story, name, journal, twin=None):
        self.story, self.name, self.journal, self.twin = story, name, journal, twin
        caller, self.kind = name.split()
        self.caller = ({client.name: client for client in story.clients} | story.operators)[caller]
        self.calls = journal.calls[name]

    def other_commands(self, *kinds, journal=None):
        """Each with its call."""
        return [(command, call) for name, command in self.story.operators.items()
                if command.kind in kinds and command is not self.caller
                for call in (journal or self.journal).calls[name + " " + command.kind]]


def its_member_is_removed(row):
    """As the operator has ordered. If only etcd has done that, its play gives nothing to compare the rest with."""
    return [(call.began, math.inf) for journal in (row.journal, row.twin) if journal
            for command, call in row.other_commands("remove", journal=journal)
            if row.caller.members == (command.target,) and not call.error]


def a_needed_member_stops_at_once(row):
    """The stop costs the quorum. etcd's member votes until it is killed."""
    def absent_at(moment):
        return {member for t in row.story.troubles for member in t.members
                if t.kind in (*OUTAGES, "deaf") and t.at < moment < t.end}

    return [(stop.at, stop.at + STOP_S) for stop in row.story.troubles if stop.kind == "stopped" and
            len(absent_at(stop.at)) <= row.story.size // 2 < len({*stop.members, *absent_at(stop.at)})]


def a_removed_member_ends_its_calls(row, call):
    """For a client with other endpoints too."""
    return "server stopped" in call.error and any(
        command.target in row.caller.members and not other.error and other.began <= call.ended <= other.ended + SETTLE_S
        for command, other in row.other_commands("remove"))


def is_refusal(call):
    return "unhealthy cluster" in call.error or "not enough started members" in call.error


def leaves_no_quorum(size, sick, changes):
    """An added voter is never started."""
    staying = set(range(size)) - {c.target for c in changes if c.kind == "remove"}
    return len(staying - sick) <= (len(staying) + sum(c.kind == "add-voter" for c in changes)) // 2


def a_risky_change_is_refused(row, call):
    """Too few healthy voters would remain after it, alone or after some of the changes that were sent with it."""
    if row.kind not in ("add-voter", "remove") or not is_refusal(call):
        return False
    sick = {member for t in row.story.troubles for member in t.members
            if t.kind in SICKNESSES and t.at <= call.ended and call.began <= t.end + SETTLE_S}
    others = [command for command, other in row.other_commands("add-voter", "remove") if not is_refusal(other)]
    return any(leaves_no_quorum(row.story.size, sick, (row.caller, *earlier))
               for count in range(len(others) + 1) for earlier in itertools.combinations(others, count))


def a_thawed_member_refuses_a_learner(row, call):
    """The call has waited at that member. Both servers want connections of 5 s, but etcd seldom knows yet of their end."""
    return row.kind in ("add-learner", "grow") and "unhealthy cluster" in call.error and any(
        t.kind == "frozen" and t.seconds > PEER_TIMEOUT_S and set(t.members) & set(row.caller.members) and
        call.began < t.end <= call.ended for t in row.story.troubles)


def a_voter_is_added_beside_a_full_disk(row):
    """etcd's member has exited by then, so etcd refuses. Ours still writes into space that it had reserved."""
    return [(call.began, t.end + SETTLE_S) for command, call in row.other_commands("add-voter") for t in row.story.troubles
            if t.kind == "full-disk" and t.at < call.began < t.end and not call.error and
            leaves_no_quorum(row.story.size, set(t.members), (command,))]


def both_say_no_leader(row, call):
    """The client gives up after 100 tries, which last longer with the slower server."""
    return row.kind == "leader-get" and "no leader" in call.error and any(
        "no leader" in other.error and other.began - TRIES_S <= call.began <= other.ended + TRIES_S
        for other in row.twin.calls[row.name])


def another_learner_came_first(row, call):
    return row.kind in ("add-learner", "grow") and "too many learner" in call.error and any(
        "too many learner" not in other.error for _, other in row.other_commands("add-learner", "grow"))


def a_hung_leader_has_handed_over(row, call):
    """With etcd it still leads, so that a move to it has nothing to do."""
    return row.kind == "move-leader" and "leader transfer took too long" in call.error and any(
        t.kind == "hung-disk" and row.caller.target in t.members and t.at < call.began < t.end for t in row.story.troubles)


def no_lease_is_renewed_without_a_quorum(row, call):
    """A session renews after each third of its TTL, so one last renewal decides about an outage of this length."""
    return row.kind == "session" and any(
        t.kind in OUTAGES and len(t.members) > row.story.size // 2 and SESSION_TTL_S * 2 / 3 < t.seconds < SESSION_TTL_S and
        t.at < call.began < t.end + SETTLE_S for t in row.story.troubles)


def a_renewal_awaits_a_congested_quorum(row, call):
    """etcd's leader renews without asking the others. Member 0 leads."""
    return row.kind == "renew" and ("deadline exceeded" in call.error or "request timed out" in call.error) and any(
        t.kind == "narrow-links" and 0 in t.members and t.at < call.began < t.end for t in row.story.troubles)


CALL_RULES = (a_removed_member_ends_its_calls, a_risky_change_is_refused, both_say_no_leader, another_learner_came_first,
              a_hung_leader_has_handed_over, no_lease_is_renewed_without_a_quorum, a_renewal_awaits_a_congested_quorum,
              a_thawed_member_refuses_a_learner)


def excused_times(row):
    """[(from, until)], in which the row's client need not be served."""
    return its_member_is_removed(row) + a_needed_member_stops_at_once(row) + a_voter_is_added_beside_a_full_disk(row)


def is_excused(row, call):
    return (any(first <= call.ended and call.began <= last for first, last in excused_times(row)) or
            (row.twin is not None and any(rule(row, call) for rule in CALL_RULES)))
