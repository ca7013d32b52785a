/* cert show: what certificate files say, and how long they will last. */
#include "etcdutl/etcdutl.h"

#include "base/array.h"
#include "io/file.h"
#include "tls/files.h"
#include "tls/reason.h"
#include "tool/table.h"
#include "wire/json_writer.h"

#include <inttypes.h>
#include <sys/stat.h>

const struct flag cert_show_flags[] = {
    INT_FLAG(struct cert_options, days, "days", "0",
             "fail if a certificate expires within this number of days"),
    {0},
};

enum column { PATH, SUBJECT, ISSUER, HOSTS, NOT_AFTER, DAYS_LEFT, COLUMNS };

struct listing {
    struct arena *arena;
    int64_t days;
    struct table_row *rows;
    size_t count, cap, ending;
};

err etcdutl_cert_names(const char *dir, struct arena *arena, struct strings *ret_names)
{
    int file;
    struct io_names all;
    TRY(io_open(&io_fs_real, IO_CWD, dir, IO_READ | IO_DIRECTORY | IO_FOLLOW, 0, &file));
    err e = io_list(&io_fs_real, file, &all);
    io_close(&io_fs_real, file);
    TRY(e);
    const char **names = ARENA_ARRAY(arena, const char *, all.count + 1);
    unsigned count = 0;
    for (size_t i = 0; i < all.count; i++) {
        const char *name = all.names[i].text, *dot = strrchr(name, '.');
        if (dot && name[0] != '.' && strcmp(dot, ".crt") == 0)
            names[count++] = arena_copy_str(arena, bytes_of(name, (size_t)(dot - name)));
    }
    io_names_done(&all);
    *ret_names = (struct strings){names, count};
    return OK;
}

static const char *printable(struct listing *self, const char *text)
{
    struct tls_reason line;
    tls_reason_set(&line, "%s", text);
    return arena_copy_str(self->arena, bytes_str(line.text));
}

/* Returns an exit code. */
static int add_file(struct listing *self, const char *path)
{
    struct tls_contents AUTO(tls_contents_done) contents = {0};
    struct tls_reason why;
    if (!err_ok(tls_contents_load(&contents, path, NULL, &why)))
        return ctl_fail(CTL_ERROR, "%s", why.text);
    for (int i = 0; i < sk_X509_num(contents.certs); i++) {
        const X509 *cert = sk_X509_value(contents.certs, i);
        struct tls_reason hosts = {""};
        (void)tls_cert_list_hosts(cert, &hosts);
        int64_t end_s = tls_time_s(X509_get0_notAfter(cert)), left_s = end_s - time(NULL);
        int64_t days_left = left_s > 0 ? left_s / TLS_DAY_S : left_s / TLS_DAY_S - 1;
        self->ending += days_left < self->days;
        self->rows = array_grow(self->rows, self->count, &self->cap, sizeof(*self->rows));
        self->rows[self->count++] = (struct table_row){{
            [PATH] = printable(self, path),
            [SUBJECT] = printable(self, tls_name_text(X509_get_subject_name(cert)).text),
            [ISSUER] = printable(self, tls_name_text(X509_get_issuer_name(cert)).text),
            [HOSTS] = printable(self, hosts.text),
            [NOT_AFTER] = printable(self, tls_time_text(end_s).text),
            [DAYS_LEFT] = arena_printf(self->arena, "%" PRId64, days_left),
        }};
    }
    return CTL_OK;
}

static int add_path(struct listing *self, const char *path)
{
    struct stat info;
    struct strings names;
    if (stat(path, &info) || !S_ISDIR(info.st_mode))
        return add_file(self, path);
    err e = etcdutl_cert_names(path, self->arena, &names);
    if (!err_ok(e) || names.count == 0)
        return ctl_fail(CTL_ERROR, "%s: %s", path, err_ok(e) ? "no file *.crt" : err_text(e));
    int code = CTL_OK;
    for (unsigned i = 0; i < names.count; i++)
        code |= add_file(self, arena_printf(self->arena, "%s/%s.crt", path, names.items[i]));
    return code;
}

static void print_as_json(const struct listing *self)
{
    static const char *const keys[] = {"file", "subject", "issuer", "hosts", "notAfter"};
    AUTO(buf_done) struct buf out = {0};
    struct json_writer json = json_writer_of(&out);
    json_begin_array(&json, NULL);
    for (size_t i = 0; i < self->count; i++) {
        json_begin_object(&json, NULL);
        for (enum column column = 0; column < DAYS_LEFT; column++)
            json_put_text(&json, keys[column], self->rows[i].cells[column]);
        json_put_raw(&json, "daysLeft", bytes_str(self->rows[i].cells[DAYS_LEFT]));
        json_end_object(&json);
    }
    json_end_array(&json);
    json_print_line(&json, stdout);
}

static void print_as_lines(const struct listing *self)
{
    for (size_t i = 0; i < self->count; i++) {
        const char *const *cells = self->rows[i].cells;
        (void)printf("%s: %s days left (until %s); %s; signed by %s%s%s\n", cells[PATH],
                     cells[DAYS_LEFT], cells[NOT_AFTER], cells[SUBJECT], cells[ISSUER],
                     cells[HOSTS][0] ? "; for " : "", cells[HOSTS]);
    }
}

int etcdutl_run_cert_show(struct ctl *ctl, const void *opaque, struct strings args)
{
    static const char *const headers[] = {"FILE",  "SUBJECT",   "ISSUER",
                                          "HOSTS", "NOT AFTER", "DAYS LEFT"};
    const struct cert_options *options = opaque;
    if (args.count == 0)
        return ctl_fail(CTL_BAD_ARGS, "cert show needs a file or a directory");
    int code = ctl_format_take(ctl);
    if (code)
        return code;
    if (ctl->format == FORMAT_FIELDS || ctl->format == FORMAT_PROTOBUF)
        return ctl_format_unsupported(ctl);
    struct listing listing = {.arena = &ctl->arena, .days = options->days};
    for (unsigned i = 0; i < args.count; i++)
        code |= add_path(&listing, args.items[i]);
    if (ctl->format == FORMAT_JSON)
        print_as_json(&listing);
    else if (ctl->format == FORMAT_TABLE)
        table_print(stdout, &(struct table){headers, COLUMNS, listing.rows, listing.count});
    else
        print_as_lines(&listing);
    free(listing.rows);
    (void)fflush(stdout);
    if (listing.ending > 0)
        return ctl_fail(CTL_ERROR,
                        "certificates that have expired or end within %" PRId64 " days: %zu",
                        options->days, listing.ending);
    return code;
}
