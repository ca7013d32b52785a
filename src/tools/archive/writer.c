#include "archive/writer.h"

#include "base/check.h"
#include "base/seed.h"

void archive_writer_begin(struct archive_writer *self, uint32_t timeline, enum archive_kind kind,
                          int64_t after)
{
    self->begun_ms = archive_now_ms();
    self->name = (struct archive_name){.timeline = timeline,
                                       .kind = kind,
                                       .after = after,
                                       .last = after,
                                       .time_ms = self->begun_ms,
                                       .id = seed_new()};
    self->parts = 0;
    buf_clear(&self->content);
}

static err emit_content(struct archive_writer *self, const struct archive_name *name,
                        const struct archive_head *head)
{
    AUTO(buf_done) struct buf object = {0};
    archive_object_encode(name, head, buf_bytes(&self->content), &object);
    buf_clear(&self->content);
    return self->emit(self->ctx, name, buf_bytes(&object));
}

err archive_writer_append(struct archive_writer *self, struct bytes more)
{
    while (more.len > ARCHIVE_CONTENT_BYTES_MAX - self->content.len) {
        size_t capacity = ARCHIVE_CONTENT_BYTES_MAX - self->content.len;
        if (self->parts == ARCHIVE_PARTS_MAX)
            return ERR_LIMIT;
        TRY(buf_append(&self->content, bytes_of(more.data, capacity)));
        more = bytes_skip(more, capacity);
        struct archive_name part = archive_part_name(&self->name, self->begun_ms, self->parts++);
        TRY(emit_content(self, &part, &(struct archive_head){0}));
    }
    return buf_append(&self->content, more);
}

err archive_writer_finish(struct archive_writer *self, const struct archive_position *position,
                          uint64_t digest_after)
{
    CHECK(position->revision == self->name.last && self->name.after <= self->name.last);
    const struct archive_head head = {.position = *position,
                                      .digest_after = digest_after,
                                      .parts = self->parts,
                                      .begun_ms = self->begun_ms};
    return emit_content(self, &self->name, &head);
}

void archive_writer_done(struct archive_writer *self)
{
    buf_done(&self->content);
}
