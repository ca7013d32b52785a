/* The events of this process that an operator wants to find again: the status page lists them.
 *
 *     CHRONICLE(CHRONICLE_MEMBERS, LOG_INFO, "promoted a learner", LOG_HEX("member-id", id));
 *
 * writes the log line, as LOGI would, and keeps the event whatever the log's level is.
 *
 * Memory is fixed. Each kind keeps its newest CHRONICLE_KEPT events, so that frequent compactions
 * do not push out the last backup. Nothing outlives the process; the log does.
 *
 * Every user of the cluster may read the message, and the fields that are numbers, IDs, durations
 * or truths. Only root reads fields of text, which may name keys, files and clients. So keep such
 * names out of the message. The page shows a LOG_HEX field as a member's name, if it is one's ID.
 * Thread: any. A call holds a mutex for one copy. */
#pragma once

#include "base/log.h"

#define CHRONICLE_KEPT          32
#define CHRONICLE_DETAILS_MAX   8   /* further fields are only logged */
#define CHRONICLE_MESSAGE_BYTES 192 /* longer texts are cut */
#define CHRONICLE_VALUES_BYTES  512 /* of all details together */

enum chronicle_kind {
    CHRONICLE_START,      /* this member started */
    CHRONICLE_ELECTION,   /* a leader came or went */
    CHRONICLE_PEER,       /* another member came or went */
    CHRONICLE_MEMBERS,    /* a member was added, promoted, replaced or removed */
    CHRONICLE_ALARM,      /* raised or over */
    CHRONICLE_DISK,       /* full, stalled or well again */
    CHRONICLE_REPAIR,     /* damage was found or repaired; a store was replaced */
    CHRONICLE_COMPACTION, /* also defragmenting */
    CHRONICLE_BACKUP,
    CHRONICLE_KINDS
};

struct chronicle_detail {
    const char *key;
    enum log_field_kind kind;
    uint16_t at, len; /* in `values`: the field as the log prints it, without quotes or escapes */
};

struct chronicle_event {
    uint64_t number; /* from 1, in the order of recording */
    uint64_t wall_ns;
    enum chronicle_kind kind;
    enum log_level level;
    const char *problem; /* of LOG_PROBLEM, which every user may read; NULL: none */
    char message[CHRONICLE_MESSAGE_BYTES];
    unsigned detail_count;
    struct chronicle_detail details[CHRONICLE_DETAILS_MAX];
    char values[CHRONICLE_VALUES_BYTES];
};

/* Keeps an event, and logs nothing. Copies everything except the fields' keys and the problem's
 * identifier, which must be literals. */
void chronicle_add(enum chronicle_kind kind, enum log_level level, const char *message,
                   const struct log_field *fields, unsigned field_count);

/* The oldest kept event whose number is above `after`. False if there is none. */
bool chronicle_next(uint64_t after, struct chronicle_event *ret_event);

/* The number of the newest event; 0 before the first. */
uint64_t chronicle_count(void);

const char *chronicle_kind_name(enum chronicle_kind kind);
bool chronicle_detail_is_text(const struct chronicle_detail *detail);

#define CHRONICLE_AT(is_logged, kind, level, msg, ...)                                        \
    do {                                                                                      \
        const struct log_field fields_[] = {__VA_ARGS__ __VA_OPT__(, )(struct log_field){0}}; \
        const unsigned count_ = sizeof(fields_) / sizeof(fields_[0]) - 1;                     \
        chronicle_add((kind), (level), (msg), fields_, count_);                               \
        if (is_logged)                                                                        \
            log_line((level), NULL, __FILE__, __LINE__, (msg), fields_, count_);              \
    } while (0)
#define CHRONICLE(kind, level, msg, ...) CHRONICLE_AT(true, kind, level, msg, ##__VA_ARGS__)
/* For an event whose log line must keep etcd's wording, or that has none. */
#define CHRONICLE_UNLOGGED(kind, level, msg, ...) \
    CHRONICLE_AT(false, kind, level, msg, ##__VA_ARGS__)
