/* top: asks each endpoint what it has counted, and adds up the answers. */
#include "etcdctl/usage.h"

#include "base/check.h"
#include "base/units.h"
#include "coraclepb.pb-c.h"
#include "etcdctl/endpoint.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <unistd.h>

#define ROWS_MAX        1000
#define INTERVAL_MS_MIN 100

const struct flag top_flags[] = {
    STRING_FLAG(struct top_options, by, "by", "client", "what a row is: client, prefix or method"),
    BOOL_FLAG(struct top_options, cluster, "cluster", "use all endpoints from the member list"),
    INT_FLAG(struct top_options, limit, "limit", "20", "maximum number of rows"),
    DURATION_FLAG(struct top_options, interval_ns, "interval", "2s",
                  "time between two refreshes on a terminal"),
    BOOL_FLAG(struct top_options, once, "once", "print once and exit, also on a terminal"),
    {0},
};

struct top {
    struct ctl *ctl;
    size_t limit;
    Coraclepb__TopRequest request;
    struct endpoint_round round;
    /* Of the last round, in ctl's arena. */
    Coraclepb__TopResponse sum;
    const char *members; /* the IDs of those that have answered */
};

/* ---- adding up -------------------------------------------------------------------------- */

struct member_row {
    Coraclepb__TopRow row;
    uint64_t unlisted_cpu_ns; /* of its member's answer */
};

static void add_counts(Coraclepb__TopRow *sum, const Coraclepb__TopRow *row)
{
    sum->calls += row->calls;
    sum->cpu_ns += row->cpu_ns;
    sum->written_bytes += row->written_bytes;
    sum->sent_bytes += row->sent_bytes;
    sum->watches += row->watches;
    sum->errors += row->errors;
    sum->missed_cpu_ns += row->missed_cpu_ns;
}

static int by_name(const void *a, const void *b)
{
    const Coraclepb__TopRow *x = a, *y = b;
    int order = bytes_compare(bytes_of_field(x->name), bytes_of_field(y->name));
    return order ? order : strcmp(x->address, y->address);
}

static int heaviest_first(const void *a, const void *b)
{
    const Coraclepb__TopRow *x = *(const void *const *)a, *y = *(const void *const *)b;
    return x->cpu_ns == y->cpu_ns ? by_name(x, y) : x->cpu_ns > y->cpu_ns ? -1 : 1;
}

/* A member that does not list a name adds its bound for unlisted names to that name's bound. */
static void merge_rows(struct top *self, struct member_row *rows, size_t count)
{
    Coraclepb__TopResponse *sum = &self->sum;
    qsort(rows, count, sizeof(rows[0]), by_name);
    sum->rows = ARENA_ARRAY(&self->ctl->arena, Coraclepb__TopRow *, count + 1);
    for (size_t i = 0; i < count; i++) {
        if (sum->n_rows > 0 && by_name(sum->rows[sum->n_rows - 1], &rows[i].row) == 0) {
            add_counts(sum->rows[sum->n_rows - 1], &rows[i].row);
        } else {
            rows[i].row.missed_cpu_ns += sum->unlisted_cpu_ns;
            sum->rows[sum->n_rows++] = &rows[i].row;
        }
        sum->rows[sum->n_rows - 1]->missed_cpu_ns -= rows[i].unlisted_cpu_ns;
    }
    qsort(sum->rows, sum->n_rows, sizeof(void *), heaviest_first);
    while (sum->n_rows > self->limit) {
        const Coraclepb__TopRow *dropped = sum->rows[--sum->n_rows];
        if (dropped->cpu_ns + dropped->missed_cpu_ns > sum->unlisted_cpu_ns)
            sum->unlisted_cpu_ns = dropped->cpu_ns + dropped->missed_cpu_ns;
    }
}

static const Coraclepb__TopResponse *response_of(const struct top *self, unsigned index)
{
    const Coraclepb__TopResponse *response =
        (const void *)self->round.answers[index].result.response;
    return response && response->header && response->total ? response : NULL;
}

/* A member may have several endpoints, and must count once. */
static const Coraclepb__TopResponse *first_of_member(const struct top *self, unsigned index)
{
    const Coraclepb__TopResponse *response = response_of(self, index);
    for (unsigned i = 0; response && i < index; i++)
        if (response_of(self, i) &&
            response_of(self, i)->header->member_id == response->header->member_id)
            return NULL;
    return response;
}

static void add_up(struct top *self)
{
    struct arena *arena = &self->ctl->arena;
    Coraclepb__TopResponse *sum = &self->sum;
    size_t capacity = 1, count = 0;
    for (unsigned i = 0; i < self->round.count; i++)
        capacity += response_of(self, i) ? response_of(self, i)->n_rows : 0;
    struct member_row *rows = ARENA_ARRAY(arena, struct member_row, capacity);
    coraclepb__top_response__init(sum);
    sum->total = ARENA_NEW(arena, Coraclepb__TopRow);
    coraclepb__top_row__init(sum->total);
    self->members = NULL;
    for (unsigned i = 0; i < self->round.count; i++) {
        const Coraclepb__TopResponse *response = first_of_member(self, i);
        if (!response)
            continue;
        sum->header = self->members ? NULL : response->header; /* a sum has none */
        self->members = arena_printf(arena, "%s%s%" PRIx64, self->members ? self->members : "",
                                     self->members ? ", " : "", response->header->member_id);
        add_counts(sum->total, response->total);
        sum->unlisted_cpu_ns += response->unlisted_cpu_ns;
        if (response->window_ms > sum->window_ms)
            sum->window_ms = response->window_ms;
        for (size_t r = 0; r < response->n_rows; r++)
            rows[count++] = (struct member_row){*response->rows[r], response->unlisted_cpu_ns};
    }
    merge_rows(self, rows, count);
}

static void ask_all(struct top *self)
{
    endpoint_ask_all_quietly(&self->round, &client_inspect_top, &self->request.base);
    add_up(self);
}

/* ---- telling ---------------------------------------------------------------------------- */

static const char *cpu_text(struct ctl *ctl, uint64_t ns)
{
    double ms = (double)ns / (double)NS_PER_MS;
    if (ms >= 1000)
        return arena_printf(&ctl->arena, "%.2f s", ms / 1000);
    return arena_printf(&ctl->arena, "%.*f ms", ms < 10 ? 2 : 0, ms);
}

static const char *name_text(const struct top *self, const Coraclepb__TopRow *row)
{
    struct ctl *ctl = self->ctl;
    const char *name = usage_name_text(ctl, bytes_of_field(row->name), row->cut);
    if (self->request.by != CORACLEPB__TOP_REQUEST__BY__CLIENT)
        return row->name.len ? name : "(no folder)";
    const char *address = usage_name_text(ctl, bytes_str(row->address), false);
    return row->name.len ? arena_printf(&ctl->arena, "%s@%s", name, address) : address;
}

static struct table_row cells_of(struct ctl *ctl, const Coraclepb__TopRow *row, const char *name)
{
    return (struct table_row){
        {cpu_text(ctl, row->cpu_ns), row->missed_cpu_ns ? cpu_text(ctl, row->missed_cpu_ns) : "-",
         usage_count_text(ctl, row->calls), usage_size_text(ctl, row->written_bytes),
         usage_size_text(ctl, row->sent_bytes), usage_count_text(ctl, row->watches),
         usage_count_text(ctl, row->errors), name}};
}

static void print_rows(FILE *to, const struct top *self)
{
    static const char *const titles[] = {"CLIENT", "PREFIX", "METHOD"};
    const char *const headers[] = {"CPU",  "MISSED",  "CALLS",  "WRITTEN",
                                   "SENT", "WATCHES", "ERRORS", titles[self->request.by]};
    struct ctl *ctl = self->ctl;
    const Coraclepb__TopResponse *sum = &self->sum;
    struct table_row *rows = ARENA_ARRAY(&ctl->arena, struct table_row, sum->n_rows + 1);
    rows[0] = cells_of(ctl, sum->total, "(all)");
    for (size_t i = 0; i < sum->n_rows; i++)
        rows[i + 1] = cells_of(ctl, sum->rows[i], name_text(self, sum->rows[i]));
    (void)fprintf(to, "The last %" PRIu64 " s at member%s %s\n",
                  (sum->window_ms + MS_PER_S - 1) / MS_PER_S, sum->header ? "" : "s",
                  self->members);
    usage_print_table(to, ctl, &(struct table){headers, COUNT(headers), rows, sum->n_rows + 1});
}

/* Returns whether an endpoint has failed, other than by not knowing the call. */
static bool print_missing(FILE *to, const struct top *self, const char *label)
{
    struct ctl *ctl = self->ctl;
    bool has_failed = false;
    for (unsigned i = 0; i < self->round.count; i++) {
        const struct endpoint_answer *answer = &self->round.answers[i];
        const struct client_result *result = &answer->result;
        const char *why = unreachable_text(ctl->client, (int)i, result, &ctl->arena);
        if (response_of(self, i))
            continue;
        has_failed |= result->status != GRPC_UNIMPLEMENTED;
        if (why)
            (void)fprintf(to, "%s: %s\n", label, why);
        else if (result->status == GRPC_UNIMPLEMENTED)
            (void)fprintf(to, "%s: %s does not count its load; it runs etcd\n", label,
                          answer->endpoint);
        else
            (void)fprintf(to, "%s: %s: %s\n", label, answer->endpoint, ctl_error_text(ctl, result));
    }
    return has_failed;
}

static int print_once(struct top *self)
{
    struct ctl *ctl = self->ctl;
    int code = CTL_OK;
    if (self->members && (ctl->format == FORMAT_SIMPLE || ctl->format == FORMAT_TABLE))
        print_rows(stdout, self);
    else if (self->members)
        code = print_other(ctl, &self->sum.base);
    (void)fflush(stdout);
    bool has_failed = print_missing(stderr, self, self->members ? "Missing" : "Error");
    return has_failed || !self->members ? CTL_ERROR : code;
}

/* ---- on a terminal ---------------------------------------------------------------------- */

/* Overwrites the screen with as much as fits. No mode of the terminal is changed, so Ctrl-C has
 * nothing to restore and leaves the last picture there. */
static void draw(const char *text)
{
    struct winsize size = {0};
    if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) != 0 || size.ws_row < 2 || size.ws_col < 2)
        size = (struct winsize){.ws_row = USHRT_MAX, .ws_col = USHRT_MAX};
    unsigned row = 1, column = 0;
    (void)fputs("\033[H", stdout);
    for (; *text && row < size.ws_row; text++) {
        column += ((unsigned char)*text & 0xc0) != 0x80;
        if (*text == '\n') {
            (void)fputs("\033[K\n", stdout);
            column = 0;
            row++;
        } else if (column < size.ws_col) {
            (void)putchar(*text);
        }
    }
    (void)fputs("\033[J", stdout);
}

static void draw_round(const struct top *self)
{
    char *text = NULL;
    size_t len = 0;
    FILE *stream = open_memstream(&text, &len);
    CHECK(stream);
    (void)print_missing(stream, self, "Missing");
    if (self->members)
        print_rows(stream, self);
    CHECK(fclose(stream) == 0);
    draw(text);
    free(text);
}

static void wake(void *loop)
{
    io_loop_stop(loop);
}

/* Until a signal ends the process, or the terminal is gone. */
static int refresh(struct top *self, uint64_t interval_ms)
{
    struct ctl *ctl = self->ctl;
    struct arena lasting = ctl->arena; /* each round gets an arena of its own */
    struct io_timer timer;
    arena_init(&ctl->arena, 65536);
    io_timer_init(&timer, wake, ctl->loop);
    for (draw_round(self); fflush(stdout) == 0 && !ferror(stdout); draw_round(self)) {
        io_loop_timer_after(ctl->loop, &timer, interval_ms);
        while (timer.deadline.armed)
            io_loop_run(ctl->loop);
        arena_reset(&ctl->arena);
        ask_all(self);
    }
    arena_done(&ctl->arena);
    ctl->arena = lasting;
    return CTL_IO;
}

static bool refreshes(const struct ctl *ctl, const struct top_options *options)
{
    const char *terminal = getenv("TERM");
    return !options->once && (ctl->format == FORMAT_SIMPLE || ctl->format == FORMAT_TABLE) &&
           isatty(STDOUT_FILENO) && !(terminal && strcmp(terminal, "dumb") == 0);
}

/* ---- the command ------------------------------------------------------------------------ */

static int take_options(struct top *self, const struct top_options *options)
{
    if (strcmp(options->by, "prefix") == 0)
        self->request.by = CORACLEPB__TOP_REQUEST__BY__PREFIX;
    else if (strcmp(options->by, "method") == 0)
        self->request.by = CORACLEPB__TOP_REQUEST__BY__METHOD;
    else if (strcmp(options->by, "client") != 0)
        return ctl_fail(CTL_BAD_ARGS, "--by must be client, prefix or method");
    if (options->limit < 1 || options->limit > ROWS_MAX)
        return ctl_fail(CTL_BAD_ARGS, "--limit must be from 1 to %d", ROWS_MAX);
    if (options->interval_ns < INTERVAL_MS_MIN * NS_PER_MS)
        return ctl_fail(CTL_BAD_ARGS, "--interval must be at least %dms", INTERVAL_MS_MIN);
    self->limit = (size_t)options->limit;
    return self->ctl->format == FORMAT_FIELDS ? ctl_format_unsupported(self->ctl) : CTL_OK;
}

int command_run_top(struct ctl *ctl, const void *opaque, struct strings args)
{
    const struct top_options *options = opaque;
    const struct endpoint_options whom = {.cluster = options->cluster};
    struct top self = {.ctl = ctl, .request = CORACLEPB__TOP_REQUEST__INIT};
    int code = take_options(&self, options);
    if (!code)
        code = endpoint_round_begin(ctl, &whom, &self.round);
    if (!code)
        code = ctl_log_in(ctl);
    if (code)
        return code;
    /* A name may be heavy in sum, and among the first rows of no single member. */
    self.request.limit = self.round.count > 1 ? ROWS_MAX : (uint32_t)self.limit;
    ask_all(&self);
    if (!self.members || !refreshes(ctl, options))
        return print_once(&self);
    return refresh(&self, (uint64_t)(options->interval_ns / NS_PER_MS));
}
