#!/bin/sh
# Lints and renders our Helm chart, or the one that is named, with values that together reach each template.
# Exit status 77: Helm cannot be had.
set -eu
cd "$(dirname "$0")/../.."
helm=$(scripts/python scripts/gates/tool.py helm)/helm
chart=${1:-packaging/helm/coracle}
while read -r values; do
    # lint alone passes a template that calls `fail`.
    for command in "lint --strict" template; do
        # shellcheck disable=SC2086 # a command with its flag
        said=$("$helm" $command "$chart" --kube-version 1.34.0 --set "$values" 2>&1) || {
            printf 'helm %s --set %s\n%s\n' "$command" "$values" "$said"
            exit 1
        }
    done
done <<END
replicas=3
replicas=1,tls.enabled=false,preflight=false,rollout=false,disruptionBudget=false
tls.certManager.enabled=true,tls.clients={app},auth.enabled=true,auth.users.app.roles={root},service.type=LoadBalancer
tls.secret=own,archive.enabled=true,archive.secret=s3,monitoring.enabled=true,networkPolicy.enabled=true
tls.secret=own,archive.enabled=true,archive.volume.size=1Gi,restore.check=true,restore.timeline=1
tls.secret=own,restore.id=a,restore.claim=saved,restore.snapshot=a.db
END
