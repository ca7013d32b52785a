/* What the member commands share. Internal to them and to move-leader.
 * What returns int returns an exit code; it has said its error. */
#pragma once

#include "coraclepb.pb-c.h"
#include "etcdctl/cluster.h"
#include "etcdctl/print.h"
#include "health/quorum.h"

/* ---- member_json.c ---- */

/* The json form with --hex: ids in hexadecimal. member: the one that was added; NULL: none. */
int print_members_json_hex(const Etcdserverpb__ResponseHeader *header,
                           const Etcdserverpb__Member *member, Etcdserverpb__Member **members,
                           size_t count);

/* ---- member_print.c ---- */

/* What the answers to all changes have. */
struct member_answer {
    const ProtobufCMessage *message;
    const Etcdserverpb__ResponseHeader *header;
    const Etcdserverpb__Member *added; /* NULL: none */
    Etcdserverpb__Member **members;
    size_t member_count;
};
#define MEMBER_ANSWER(response)                                                                \
    (&(struct member_answer){&(response)->base, (response)->header, NULL, (response)->members, \
                             (response)->n_members})

/* "Member ID `what` cluster ID", or the whole answer if -w asks for another form. */
int member_print_change(struct ctl *ctl, const struct member_answer *answer, uint64_t id,
                        const char *what);
/* The same for a new member, and in the simple form the settings that it starts with. */
int member_print_added(struct ctl *ctl, const Etcdserverpb__MemberAddResponse *response,
                       const char *name, const char *urls, bool learner);

/* ---- member_find.c ---- */

struct member_urls {
    const char *text; /* separated by commas */
    char **items;
    size_t count;
};

int member_urls_take(struct ctl *ctl, const char *text, struct member_urls *ret_urls);
/* A linearizable list, in ctl's arena. */
int member_list_fetch(struct ctl *ctl, const Etcdserverpb__MemberListResponse **ret_list);
/* These return NULL if there is no such member. */
const Etcdserverpb__Member *member_with_id(const Etcdserverpb__MemberListResponse *list,
                                           uint64_t id);
const Etcdserverpb__Member *member_with_any_url(const Etcdserverpb__MemberListResponse *list,
                                                const struct member_urls *urls);
/* The member whose ID, name or peer URL the word is, in this order; *ret_member is NULL if there is
 * none. A name that several members have is an error. */
int member_find(struct ctl *ctl, const Etcdserverpb__MemberListResponse *list, const char *word,
                const Etcdserverpb__Member **ret_member);
/* Whether the word can only be an ID. */
bool member_is_id(struct ctl *ctl, const char *word);
/* The ID that an argument means. A number that is no member's is returned as it is, for the server
 * to refuse. For any other word *ret_why is set, and the error is the caller's to say. */
int member_id_find(struct ctl *ctl, const char *word, uint64_t *ret_id, const char **ret_why);
/* Its name, or its ID if it has none, fit for a terminal. */
const char *member_label(struct arena *arena, const Etcdserverpb__Member *member);

/* ---- member_ask.c ---- */

/* What a member says at the client URLs that it has published. */
struct member_status {
    bool answers;
    const char *url;     /* that answered, or else that was tried; NULL: it has published none */
    const char *failure; /* why it does not answer */
    uint64_t leader_id, commit_index, applied_index;
};

/* Asks the members at once, for at most --dial-timeout each. Returns one status for each, in the
 * arena. ctl must have its client. */
struct member_status *member_ask_status(struct ctl *ctl, const Etcdserverpb__Member *const *members,
                                        size_t count, struct arena *arena);
/* Makes a call at one URL, as the user of ctl's client. */
struct client_result member_call_at(struct ctl *ctl, const char *url,
                                    const struct client_request *request);
/* What a member of the list that answers says of its health; NULL if it does not say. */
const Coraclepb__HealthResponse *member_ask_health(struct ctl *ctl,
                                                   const Etcdserverpb__MemberListResponse *list,
                                                   uint64_t id, const struct member_status *status,
                                                   struct arena *arena);

/* What all members say of themselves. The arrays are in the order of the list. */
struct member_reports {
    struct health_cluster health;
    const struct member_status *statuses;
    const Coraclepb__HealthResponse *answers[HEALTH_MEMBERS_MAX]; /* NULL: none */
    const char *reasons[HEALTH_MEMBERS_MAX]; /* why a member is not healthy; fit for a terminal */
};

int member_ask_all(struct ctl *ctl, const Etcdserverpb__MemberListResponse *list,
                   struct arena *arena, struct member_reports *ret_reports);

/* ---- member_steps.c ---- */

/* A change in several steps. The list of members is all its state, so a command that was
 * interrupted goes on when it is run again. */
struct member_plan {
    const char *name;
    struct member_urls urls;
    uint64_t old_id;     /* to be removed first; 0: none */
    bool promotes;       /* else the plan is done once the new learner has started */
    bool may_be_replica; /* it is done too if the learner turns out to be a read replica */
    int64_t timeout_ns;  /* 0: none */
};

int member_plan_run(struct ctl *ctl, const struct member_plan *plan);
