#include "state/version_page.h"

#include "wire/json_writer.h"

err version_page_write(const char *server, struct cluster_version cluster,
                       struct cluster_version storage, struct buf *out)
{
    char text[CLUSTER_VERSION_TEXT_MAX];
    struct json_writer json = json_writer_of(out);
    json_begin_object(&json, NULL);
    json_put_text(&json, "etcdserver", server);
    json_put_text(&json, "etcdcluster", cluster_version_text(cluster, text));
    json_put_text(&json, "storage",
                  storage.major ? cluster_version_text(storage, text) : "unknown");
    json_end_object(&json);
    return json.failure;
}
