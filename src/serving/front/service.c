/* The registered services. The tables are written before any front runs, and only read later. */
#include "front/front_internal.h"

#include "base/check.h"

#define METHODS_MAX 96

static const struct service *services[SERVICES_MAX];
static unsigned service_count;
static struct method methods[METHODS_MAX];
static unsigned method_count;

/* service_count if the service is not registered. */
static unsigned index_of(const struct service *service)
{
    unsigned i = 0;
    while (i < service_count && services[i] != service)
        i++;
    return i;
}

void services_register(const struct service *service)
{
    if (index_of(service) < service_count)
        return;
    CHECK(service_count < SERVICES_MAX);
    services[service_count++] = service;
    for (const struct method *row = service->methods; row && row->name; row++) {
        CHECK(method_count < METHODS_MAX);
        struct method *method = &methods[method_count++];
        *method = *row;
        method->service = service->name;
        method->metrics = call_metrics_new(method);
    }
    if (service->register_metrics)
        service->register_metrics();
}

const struct method *method_find(struct bytes service, struct bytes name, bool *ret_service_known)
{
    *ret_service_known = false;
    for (unsigned i = 0; i < method_count; i++) {
        if (!bytes_equal(service, bytes_str(methods[i].service)))
            continue;
        *ret_service_known = true;
        if (bytes_equal(name, bytes_str(methods[i].name)))
            return &methods[i];
    }
    return NULL;
}

static bool is_path(struct bytes path, const char *text)
{
    return text && bytes_equal(path, bytes_str(text));
}

const struct method *method_find_gateway(struct bytes path)
{
    for (unsigned i = 0; i < method_count; i++)
        if (is_path(path, methods[i].gateway) || is_path(path, methods[i].gateway_alias))
            return &methods[i];
    return NULL;
}

static bool page_matches(const struct page *page, struct bytes path)
{
    struct bytes root = bytes_str(page->path);
    return bytes_has_prefix(path, root) &&
           (path.len == root.len || (page->subtree && path.data[root.len] == '/'));
}

const struct page *page_find(struct bytes path)
{
    for (unsigned i = 0; i < service_count; i++)
        for (const struct page *page = services[i]->pages; page && page->path; page++)
            if (page_matches(page, path))
                return page;
    return NULL;
}

void *service_state(const struct front *front, const struct service *service)
{
    unsigned i = index_of(service);
    CHECK(i < service_count);
    return front->service_states[i];
}

void services_open(struct front *front)
{
    for (unsigned i = 0; i < service_count; i++)
        if (services[i]->open)
            front->service_states[i] = services[i]->open(front);
}

static void close_state(struct front *front, unsigned i)
{
    if (services[i]->close && front->service_states[i])
        services[i]->close(front->service_states[i]);
    front->service_states[i] = NULL;
}

void services_close(struct front *front)
{
    for (unsigned i = service_count; i-- > 0;)
        close_state(front, i);
}

void services_leave_store(struct front *front)
{
    for (unsigned i = service_count; i-- > 0;) {
        if (services[i]->leave_store)
            services[i]->leave_store(front->service_states[i]);
        else
            close_state(front, i);
    }
}

void services_enter_store(struct front *front)
{
    for (unsigned i = 0; i < service_count; i++) {
        if (services[i]->enter_store)
            services[i]->enter_store(front->service_states[i]);
        else if (services[i]->open)
            front->service_states[i] = services[i]->open(front);
    }
}

void services_free_spares(struct front *front)
{
    for (unsigned i = 0; i < service_count; i++)
        if (services[i]->free_spares && front->service_states[i])
            services[i]->free_spares(front->service_states[i]);
}

void services_leader_wanted(struct front *front)
{
    for (unsigned i = 0; i < service_count; i++)
        if (services[i]->leader_wanted && front->service_states[i])
            services[i]->leader_wanted(front->service_states[i]);
}

void front_view_changed(struct front *front, const struct replica_view *view)
{
    for (unsigned i = 0; i < service_count; i++)
        if (services[i]->view_changed && front->service_states[i])
            services[i]->view_changed(front->service_states[i], view);
}
