/* Where the log and the stores of a boot lie. */
#include "datadir/boot.h"

const char *boot_store_dir(struct boot *self, uint64_t index)
{
    char name[STORAGE_STORE_NAME_BYTES];
    return arena_printf(&self->arena, "%s/%s", self->store_parent,
                        storage_store_name(index, "", name));
}

struct wal_log_config boot_log_config(struct boot *self, const struct boot_config *config)
{
    return (struct wal_log_config){.fs = config->fs,
                                   .dir = self->log_dir,
                                   .segment_bytes = config->log_segment_bytes,
                                   .completions = config->log_completions,
                                   .workers = config->workers,
                                   .fatal = config->fatal,
                                   .fatal_ctx = config->fatal_ctx,
                                   .now_ns = config->now_ns,
                                   .now_ctx = config->now_ctx};
}
