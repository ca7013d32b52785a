#include "observe/gzip.h"

#include "base/check.h"

#include <libdeflate.h>

#define LEVEL      6
#define LEVEL_FAST 1

static err append(struct bytes plain, int level, struct buf *out)
{
    size_t bound = libdeflate_gzip_compress_bound(NULL, plain.len);
    TRY(buf_reserve(out, bound));
    struct libdeflate_compressor *compressor = libdeflate_alloc_compressor(level);
    CHECK(compressor);
    out->len +=
        libdeflate_gzip_compress(compressor, plain.data, plain.len, out->data + out->len, bound);
    libdeflate_free_compressor(compressor);
    return OK;
}

err gzip_append(struct bytes plain, struct buf *out)
{
    return append(plain, LEVEL, out);
}

err gzip_append_fast(struct bytes plain, struct buf *out)
{
    return append(plain, LEVEL_FAST, out);
}
