#include "recover/advice.h"

#include "base/time_text.h"
#include "base/units.h"
#include "cli/text.h"
#include "doctor/check.h"
#include "state/default_bump.h"

#include <inttypes.h>

#define TEXT(...) arena_printf(self->arena, __VA_ARGS__)

#define NOTHING_LOST "Nothing."

static const Recoverpb__Host *host_at(const struct commands *self, int index)
{
    return self->facts->hosts[index];
}

static const char *names(const struct commands *self, host_set set)
{
    return commands_labels(self->facts, set, ", ", self->arena);
}

static const char *subject(const struct commands *self)
{
    return facts_label(host_at(self, self->plan->subject));
}

/* The verb for one host, or for several. */
static const char *verb(host_set set, const char *one, const char *several)
{
    return __builtin_popcountll(set) == 1 ? one : several;
}

static void say(const struct commands *self, const char *situation, const char *happened,
                const char *recovery, const char *loss)
{
    self->advice->situation = TEXT("%s", situation);
    self->advice->happened = TEXT("%s", happened);
    self->advice->recovery = TEXT("%s", recovery);
    self->advice->loss = TEXT("%s", loss);
}

static void remark(const struct commands *self, char *text)
{
    REPORT_ADD(self->arena, self->advice, remarks, text);
}

static void offer(const struct commands *self, char *text, const char *flags)
{
    Recoverpb__Answer *answer = RECOVER_NEW(self->arena, Answer, answer);
    answer->text = text;
    answer->step = commands_again(self, flags);
    REPORT_ADD(self->arena, self->advice, answers, answer);
}

/* ── Sources ────────────────────────────────────────────────────────────────────────────────── */

static const char *source_text(const struct commands *self, const Recoverpb__Source *source)
{
    const char *kind = SOURCE_IS(source, ARCHIVE) ? "the archive"
                       : source_is_backup(source) ? "the snapshot"
                                                  : "the data in";
    return TEXT("%s %s on %s", kind, source->place, source->host);
}

/* "revision 12, of 2026-03-01T14:30:00Z (5 minutes ago)" */
static const char *moment_text(const struct commands *self, const Recoverpb__Source *source)
{
    const int64_t time_s = (int64_t)source->time_ms / MS_PER_S;
    char time[TIME_TEXT_BYTES];
    if (!time_s)
        return TEXT("revision %" PRId64, source->revision);
    (void)time_text_format((uint64_t)(time_s * NS_PER_S), time);
    return TEXT("revision %" PRId64 ", of %s (%s)", source->revision, time,
                doctor_age_text(self->facts->time_s - time_s, self->arena));
}

/* A new moment replaces the whole wish, so its keys are named again. */
static const char *keys_flag(const struct commands *self)
{
    const Recoverpb__Wish *wish = self->facts->wish;
    if (!wish || !wish->has_keys)
        return "";
    const char *keys = arena_copy_str(self->arena, bytes_of(wish->keys.data, wish->keys.len));
    return TEXT(" --keys=%s", text_shell_word(keys, self->arena));
}

static void offer_backups(const struct commands *self)
{
    for (size_t i = 0; i < self->facts->n_sources; i++) {
        const Recoverpb__Source *source = self->facts->sources[i];
        if (source_is_backup(source) && source->revision &&
            strcmp(source->host, self->invocation->machine) == 0)
            offer(self, TEXT("%s, from %s", moment_text(self, source), source_text(self, source)),
                  TEXT("%s%s", commands_wish_for(source, self->arena), keys_flag(self)));
    }
    if (self->advice->n_answers)
        self->advice->question = TEXT("Which moment do you want?");
}

static void remark_on_archive(const struct commands *self)
{
    for (size_t i = 0; i < self->facts->n_sources; i++)
        if (SOURCE_IS(self->facts->sources[i], ARCHIVE))
            return;
    remark(self, TEXT("No archive was seen. If another machine runs the archiver, begin with "
                      "`etcdctl recover` there: it may have newer writes."));
}

/* ── What has happened ──────────────────────────────────────────────────────────────────────── */

static const char *state_text(const struct commands *self, int index)
{
    const Recoverpb__Host *host = host_at(self, index);
    const struct side *side = self->plan->side;
    if (host->is_gone)
        return "is gone";
    if (HOST_IS(host, SILENT) || HOST_IS(host, STARTING) || HOST_IS(host, UNCLEAR))
        return "does not answer";
    if (HOST_IS(host, EMPTY))
        return "has no data";
    if (HOST_IS(host, DAMAGED))
        return "has damaged or incomplete files";
    if (HOST_IS(host, FORCED_OUT))
        return "was left out when the cluster was forced";
    if (side && !(side->hosts & HOST_BIT(index)))
        return "holds another history";
    if (side && !(side->usable & HOST_BIT(index)))
        return "has the data of a member that the cluster has left behind";
    if (HOST_IS(host, STOPPED))
        return "is stopped";
    return host_is_rolled_back(host) ? "was rolled back" : NULL;
}

/* "etcd2 is gone, and etcd3 has no data" */
static const char *states_text(const struct commands *self, host_set set)
{
    const char *text = "", *last = NULL;
    HOSTS_FOREACH (i, set) {
        if (!state_text(self, i))
            continue;
        text = last ? TEXT("%s%s, ", text, last) : text;
        last = TEXT("%s %s", facts_label(host_at(self, i)), state_text(self, i));
    }
    return last ? TEXT("%s%s%s", text, *text ? "and " : "", last) : "no member has failed";
}

static host_set all_hosts(const struct commands *self)
{
    return self->facts->n_hosts ? ~(host_set)0 >> (FACTS_HOSTS_MAX - self->facts->n_hosts) : 0;
}

static const char *happened(const struct commands *self, host_set more)
{
    const struct side *side = self->plan->side;
    const char *states = states_text(self, (side && side->lister ? side->listed : all_hosts(self)) |
                                               more | self->plan->strays);
    if (!side && self->facts->keep[0])
        return TEXT("No host that was seen with data is named %s; %s.", self->facts->keep, states);
    return side && side->has_leader ? TEXT("The cluster serves; %s.", states)
           : side && side->usable   ? TEXT("The cluster has no leader: %s.", states)
                                    : TEXT("No member can run with its data: %s.", states);
}

/* ── The plans ──────────────────────────────────────────────────────────────────────────────── */

static void say_healthy(const struct commands *self)
{
    const struct side *side = self->plan->side;
    say(self, ADVICE_HEALTHY,
        TEXT("The cluster is healthy: %s %s, at revision %" PRId64 ".", names(self, side->usable),
             verb(side->usable, "serves", "serve"), side->revision),
        "", "");
    if (__builtin_popcountll(side->voters) == 1)
        remark(self,
               TEXT("One member survives no failure. To add a host, run this command there."));
    else if (__builtin_popcountll(side->voters) % 2 == 0)
        remark(self, TEXT("An even number of voters survives no more failures than one fewer. "
                          "`etcdctl member remove` takes a member out."));
    remark(self, TEXT("If data is lost or bad, name a better moment with --time, --rev, --from or "
                      "--before-restore."));
    if (__builtin_popcountll(side->listed) > !!facts_here(self->facts))
        remark(self, TEXT("`etcd doctor` on a member's host lists what has been set aside there."));
}

static void say_plan(const struct commands *self);

static void offer_gone(const struct commands *self, host_set set)
{
    Recoverpb__Facts facts = *self->facts;
    struct sides *sides = ARENA_NEW(self->arena, struct sides);
    facts.hosts = ARENA_ARRAY(self->arena, Recoverpb__Host *, facts.n_hosts);
    for (size_t i = 0; i < facts.n_hosts; i++) {
        facts.hosts[i] = ARENA_NEW(self->arena, Recoverpb__Host);
        *facts.hosts[i] = *self->facts->hosts[i];
        facts.hosts[i]->is_gone |= (set & HOST_BIT(i)) != 0;
    }
    sides_find(sides, &facts);
    const struct plan plan = plan_make(&facts, sides);
    const struct commands then = {&facts,      sides,
                                  &plan,       self->invocation,
                                  self->arena, RECOVER_NEW(self->arena, Advice, advice)};
    if (plan.kind != PLAN_VISIT)
        say_plan(&then);
    const char *labels = commands_labels(self->facts, set, ",", self->arena);
    offer(self,
          TEXT("Yes, %s %s gone for good.%s%s%s%s", names(self, set), verb(set, "is", "are"),
               then.advice->recovery[0] ? " Then: " : "", then.advice->recovery,
               then.advice->loss[0] ? " Loss: " : "", then.advice->loss),
          TEXT(" --gone %s", text_shell_word(labels, self->arena)));
}

static void say_visit(const struct commands *self)
{
    const struct plan *plan = self->plan;
    const host_set first = HOST_BIT(plan->subject);
    bool undoes = self->facts->wish && self->facts->wish->is_before_restore;
    say(self, "more-facts",
        undoes ? "You want to undo the last restore, and each host has kept its data from before."
               : happened(self, (all_hosts(self) &
                                 ~hosts_in_state(self->facts, RECOVERPB__STATE__SILENT)) |
                                    first),
        TEXT("This host cannot see the data of %s. Run the next command there.", subject(self)),
        "");
    if (!(plan->hosts & first))
        return;
    self->advice->question = TEXT("If you cannot log in there: %s %s gone for good?",
                                  verb(plan->hosts, "is", "are"), names(self, plan->hosts));
    offer_gone(self, plan->hosts);
    if (plan->hosts != first)
        offer_gone(self, first);
}

static void say_split(const struct commands *self)
{
    say(self, "split-brain",
        "The members hold different histories, and each may have writes that "
        "the others lack.",
        "Keep one history. The data of the others is set aside, and not deleted.", "");
    self->advice->question = TEXT("Which history do you want?");
    for (unsigned i = 0; i < self->sides->count; i++) {
        const struct side *side = &self->sides->items[i];
        if (!(self->sides->standing & HOST_BIT(i)))
            continue;
        const int64_t began = side->newest->origin_revision;
        offer(self,
              TEXT("That of %s: revision %" PRId64 "%s, %s.", names(self, side->hosts),
                   side->revision,
                   began > origin_empty().revision ? TEXT(", restored at %" PRId64, began) : "",
                   side->has_leader ? "and it serves clients" : "without a leader"),
              TEXT(" --keep %s", text_shell_word(side->newest->name, self->arena)));
    }
    remark(self, TEXT("If hosts have only started without their disks, stop them, and mount the "
                      "disks instead."));
}

static void say_wait(const struct commands *self)
{
    const struct plan *plan = self->plan;
    if (plan->subject < 0)
        say(self, "wait", "A majority of the members runs, and has no leader.",
            "Wait for the election. If none comes, `etcd doctor` on a member's host says why.", "");
    else if (plan->strays & HOST_BIT(plan->subject))
        say(self, "wait", happened(self, 0),
            TEXT("Stop %s, so that its data can be read.", subject(self)), "");
    else if (HOST_IS(host_at(self, plan->subject), RUNS))
        say(self, "wait", TEXT("The cluster serves, but %s knows no leader.", subject(self)),
            "Wait for it. If it stays so, `etcd doctor` on its host says which link fails.", "");
    else
        say(self, "wait", TEXT("%s runs, and does not answer yet.", subject(self)),
            "Wait for it. If it stays so, `systemctl status etcd` and `etcd doctor` say why.", "");
}

static void say_force(const struct commands *self)
{
    const struct plan *plan = self->plan;
    const Recoverpb__Host *survivor = host_at(self, plan->subject);
    const char *loss = TEXT("The writes after revision %" PRId64 " that had not reached %s",
                            survivor->revision, subject(self));
    say(self, plan->side->voters & HOST_BIT(plan->subject) ? "lost-quorum" : "lost-site",
        happened(self, 0),
        TEXT("Make %s, which has the newest data, a cluster of one, and let it grow again.",
             subject(self)),
        plan->source && plan->source->revision - survivor->revision < BUMP_JUMP_MIN
            ? TEXT("%s. The next step recovers the keys of %" PRId64
                   " revisions from %s, up to %s.",
                   loss, plan->source->revision - survivor->revision,
                   source_text(self, plan->source), moment_text(self, plan->source))
            : TEXT("%s, if there are any.", loss));
    host_set gone = 0;
    HOSTS_FOREACH (i, plan->hosts)
        gone |= host_at(self, i)->is_gone ? HOST_BIT(i) : 0;
    if (gone)
        remark(self, TEXT("First make sure that no client can reach %s, which would serve old data "
                          "if %s came back.",
                          names(self, gone), verb(gone, "it", "they")));
    if (!(plan->side->voters & HOST_BIT(plan->subject)))
        remark(self, TEXT("Afterwards, give your clients and the archiver this site's addresses."));
    remark_on_archive(self);
}

static void say_lost_writes(const struct commands *self)
{
    const Recoverpb__Source *source = self->plan->source;
    say(self, "lost-writes",
        TEXT("The cluster serves, but %s has %" PRId64
             " revisions that it lost when it was forced, up to %s.",
             source_text(self, source), source->revision - self->plan->shared_revision,
             moment_text(self, source)),
        "Write those changes of keys again. To repeat that does no harm.",
        "Keys that the cluster has changed since, and keys with a lease, stay as they are. The "
        "revert lists them; if it fails only for that reason, go on.");
}

static void say_rejoin(const struct commands *self)
{
    const struct plan *plan = self->plan;
    const Recoverpb__Host *own = host_at(self, plan->subject);
    bool has_other_history = own->revision && !(plan->side->hosts & HOST_BIT(plan->subject));
    say(self, "failed-member", happened(self, HOST_BIT(plan->subject)),
        TEXT("%s joins as a new member, and gets all data from the leader.", own->name),
        has_other_history ? TEXT("Nothing that the cluster has. The history on %s, up to revision "
                                 "%" PRId64 ", is set aside.",
                                 own->name, own->revision)
                          : NOTHING_LOST);
    if (HOST_IS(own, EMPTY) && side_entry(plan->side, self->facts, plan->subject))
        remark(self,
               TEXT("If its disk is only not mounted, mount it instead, and run this again."));
    if (own->trouble[0])
        remark(self, TEXT("%s: %s", own->name, own->trouble));
}

static void say_grow(const struct commands *self)
{
    const struct plan *plan = self->plan;
    const unsigned voters = (unsigned)__builtin_popcountll(plan->side->voters);
    say(self, "few-members",
        plan->hosts ? happened(self, 0)
                    : TEXT("The cluster serves, with %u of its former %u voters.", voters,
                           plan->wanted_voters),
        "Prepare a new host with a member's settings and certificates, but do not start it. Run "
        "the next command on that host, or on an old host that has returned.",
        NOTHING_LOST);
}

static void say_restore(const struct commands *self)
{
    const struct plan *plan = self->plan;
    const Recoverpb__Wish *wish = self->facts->wish;
    const int64_t later = plan->side ? plan->side->revision - plan->source->revision : 0;
    const char *loss = TEXT("All writes after %s", moment_text(self, plan->source));
    say(self,
        !wish                     ? "lost-data"
        : wish->is_before_restore ? "wrong-restore"
                                  : "bad-data",
        wish ? "You want the whole cluster to go back." : happened(self, 0),
        TEXT("Restore %s from %s. Their present data is set aside.", names(self, plan->hosts),
             source_text(self, plan->source)),
        later <= 0 ? TEXT("%s, if there are any.", loss)
        : later < BUMP_JUMP_MIN
            ? TEXT("%s: %" PRId64 " revisions so far.", loss, later)
            : TEXT("%s, up to revision %" PRId64 " so far.", loss, plan->side->revision));
    if (wish && !wish->is_before_restore && plan->side && plan->side->has_leader)
        remark(self,
               TEXT("If only some keys are bad, add --keys PREFIX. That loses no other write, "
                    "and stops nothing."));
    if (!wish)
        remark_on_archive(self);
    remark(self, TEXT("Afterwards, restart the clients that take locks."));
}

static void say_revert(const struct commands *self)
{
    const Recoverpb__Source *source = self->plan->source;
    const char *moment =
        source ? moment_text(self, source) : TEXT("revision %" PRId64, self->facts->wish->revision);
    say(self, "bad-data", "You want some keys to go back.",
        "Revert them while the cluster serves. The last command shows the changes, and prints the "
        "command that applies them.",
        TEXT("The changes of those keys after %s.", moment));
}

static const char *lack_text(const struct commands *self)
{
    const struct plan *plan = self->plan;
    switch (plan->lack) {
    case LACK_FILES:
        return TEXT(
            "The settings or files of %s cannot be read: %s. Correct that, or give its data "
            "up with --gone.",
            subject(self),
            host_at(self, plan->subject)->trouble[0] ? host_at(self, plan->subject)->trouble
                                                     : "`etcd doctor` says why");
    case LACK_LOG_END:
        return TEXT(
            "%s runs etcd, which shows its leader only at a client's endpoint, and the end "
            "of its log only once it is stopped. Give --endpoints and a login, or stop it.",
            subject(self));
    case LACK_KEPT:
        return TEXT("No host with data is named %s.", self->facts->keep);
    case LACK_PLACE:
        return TEXT("It is not known what %s can restore, and it may have the best data.",
                    source_text(self, plan->source));
    case LACK_LEADER:
        return "Single keys can go back only while the cluster has a leader. Run this without a "
               "moment first.";
    case LACK_FOLDERS:
        return "The folders that were set aside on the hosts hold different histories. Make a "
               "snapshot of one with `etcdutl snapshot salvage`, and name it with --from.";
    case LACK_BACKUP:
    case LACK_NOTHING:
        break;
    }
    return TEXT(
        "No disk or backup that was seen has %s. Run this on the machine that has the "
        "backups, or name a snapshot with --from.",
        self->facts->wish ? "that moment" : "the cluster's data");
}

static void say_plan(const struct commands *self)
{
    const struct plan *plan = self->plan;
    switch (plan->kind) {
    case PLAN_HEALTHY:
        say_healthy(self);
        break;
    case PLAN_UNWELL:
        say(self, "unwell", host_at(self, plan->subject)->trouble,
            "The cluster serves, and needs no recovery. `etcdctl doctor` says more.", "");
        break;
    case PLAN_BEHIND_BACKUP:
        say(self, "behind-backup",
            TEXT("The cluster serves at revision %" PRId64 ", but %s has %s.", plan->side->revision,
                 source_text(self, plan->source), moment_text(self, plan->source)),
            "If you have rolled the cluster back on purpose, nothing is to be done. Otherwise it "
            "has lost data, so restore a backup.",
            "");
        offer_backups(self);
        break;
    case PLAN_WAIT:
        say_wait(self);
        break;
    case PLAN_NOBODY:
        say(self, "more-facts", "No member can be asked from here.",
            "Go on at a member's host, where neither a login nor a leader is needed. If all hosts "
            "are lost, set up new ones with their settings and certificates, and do not start "
            "them.",
            "");
        break;
    case PLAN_VISIT:
        say_visit(self);
        break;
    case PLAN_SPLIT:
        say_split(self);
        break;
    case PLAN_START:
        say(self, "stopped", happened(self, 0),
            TEXT("Start %s%s.", names(self, plan->hosts),
                 verb(plan->hosts, "", ", the newest first")),
            NOTHING_LOST);
        break;
    case PLAN_FORCE:
        say_force(self);
        break;
    case PLAN_LOST_WRITES:
        say_lost_writes(self);
        break;
    case PLAN_REJOIN:
        say_rejoin(self);
        break;
    case PLAN_PROMOTE:
        say(self, "few-members", TEXT("The cluster serves; %s is still a learner.", subject(self)),
            "Promote it once it has caught up.", NOTHING_LOST);
        break;
    case PLAN_GROW:
        say_grow(self);
        break;
    case PLAN_RESTORE:
        say_restore(self);
        break;
    case PLAN_REVERT:
        say_revert(self);
        break;
    case PLAN_CANNOT_TELL:
        say(self, "cannot-tell", lack_text(self), "", "");
        if (plan->lack == LACK_PLACE || plan->lack == LACK_BACKUP)
            offer_backups(self);
        break;
    }
}

Recoverpb__Advice *advice_make(const Recoverpb__Facts *facts, const struct invocation *invocation,
                               struct arena *arena)
{
    struct sides *sides = ARENA_NEW(arena, struct sides);
    sides_find(sides, facts);
    const struct plan plan = plan_make(facts, sides);
    const struct commands self = {facts,      sides, &plan,
                                  invocation, arena, RECOVER_NEW(arena, Advice, advice)};
    say_plan(&self);
    commands_add(&self);
    self.advice->set_aside = facts->folders;
    self.advice->n_set_aside = facts->n_folders;
    return self.advice;
}

/* ── For people ─────────────────────────────────────────────────────────────────────────────── */

static const char *place_text(const Recoverpb__Step *step, struct arena *arena)
{
    if (strcmp(step->where, "host") == 0)
        return arena_printf(arena, "on %s", findings_tame(arena, step->host));
    return strcmp(step->where, "client") == 0   ? "where etcdctl can log in as root"
           : strcmp(step->where, "member") == 0 ? "on a member's host"
                                                : "on that host";
}

static err put_line(struct buf *out, const char *label, const char *text, struct arena *arena)
{
    return *text ? buf_printf(out, "%s%s\n", label, findings_tame(arena, text)) : OK;
}

err advice_put_text(const Recoverpb__Advice *self, struct arena *arena, struct buf *out)
{
    const char *last_place = "";
    TRY(put_line(out, "", self->happened, arena));
    TRY(put_line(out, "Recovery: ", self->recovery, arena));
    TRY(put_line(out, "Loss: ", self->loss, arena));
    for (size_t i = 0; i < self->n_remarks; i++)
        TRY(put_line(out, "", self->remarks[i], arena));
    for (size_t i = 0; strcmp(self->situation, ADVICE_HEALTHY) == 0 && i < self->n_set_aside; i++) {
        const Recoverpb__Folder *folder = self->set_aside[i];
        const struct host_folder kept = {folder->path, folder->bytes, folder->age_seconds};
        TRY(put_line(out, "", host_folder_text(&kept, arena), arena));
    }
    if (self->n_steps > 1)
        TRY(buf_printf(out, "If a command fails, stop, and run this one again.\n"));
    for (size_t i = 0; i < self->n_steps; i++) {
        const char *place = place_text(self->steps[i], arena);
        if (strcmp(place, last_place) != 0)
            TRY(buf_printf(out, "\n# %s\n", place));
        TRY(buf_printf(out, "%s\n", self->steps[i]->command));
        last_place = place;
    }
    TRY(put_line(out, "\n", self->question, arena));
    for (size_t i = 0; i < self->n_answers; i++) {
        TRY(put_line(out, "\n", self->answers[i]->text, arena));
        TRY(buf_printf(out, "# %s\n%s\n", place_text(self->answers[i]->step, arena),
                       self->answers[i]->step->command));
    }
    return OK;
}
