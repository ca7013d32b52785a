#include "doctor/v2_users.h"

#include "state/v2_account.h"

void v2_users_check(struct host *host, const struct mvcc_view *view)
{
    const Doctorpb__Chart *running = host->facts.running;
    /* The files of a running member lack its latest changes. */
    bool has_v2_users = v2_auth_enabled(view) || (running && running->has_v2_users);
    if (!has_v2_users || (running && running->has_users)) /* backups are a root's already */
        return;
    if (running && host->facts.backups.lack_user) /* a stopped member may have v3 users */
        host_say(host, FINDING_FAIL, "v2-users",
                 "v2 authentication is on, so only root gets a backup; this host's have no user",
                 "Set ETCDCTL_USER='root:PASSWORD' in /etc/etcd/backup.secrets, and restart "
                 "etcd-archive.service if it runs.");
    else if (!running || !running->has_v2_users)
        host_say(
            host, FINDING_WARN, "v2-users",
            "v2 authentication is on, and snapshots hold the v2 keys, so only root will get one",
            "Unless v3 authentication is on, give every backup job --user root:PASSWORD, with "
            "the v2 password.");
}
