# shellcheck shell=sh
# A rollout ignores the disruption budget, and goes on while an earlier Pod is down. So a member
# that the quorum needs uses its grace period to wait for that Pod.
while list_members && [ "$(count_voters)" -ge 3 ] && ! etcdctl member can-stop "$ETCD_NAME"; do
    # After an uninstall the Service is gone, and no Pod will come back.
    # Some name servers deny only the IPv6 address.
    case $(look_up "$CLUSTER") in *Name:*) ;; *.svc.*NXDOMAIN*) break ;; esac
    echo "waiting: the quorum still needs this member" >/proc/1/fd/1 || :
    sleep 2
done
# The Service drops this Pod meanwhile, and Pods that are deleted together all get their answer.
sleep 2
