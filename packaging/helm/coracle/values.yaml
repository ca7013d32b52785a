# The objects are named after the release. docs/deploying/helm.md explains the tasks.

image:
  repository: localhost/coracle
  # Empty: the chart's own version. The setup and a restore use the tag with "-shell" appended.
  tag: ""
  pullSecrets: []

# The number of Pods. A later change does not change the membership.
replicas: 3

# ETCD_ variables for all members. A change restarts the members one at a time.
settings:
  ETCD_AUTO_COMPACTION_RETENTION: 1h
  ETCD_AUTO_REPAIR: all
  ETCD_STRICT_GUARDS: "true"

storage:
  size: 10Gi
  className: ""

tls:
  # A Secret with the files of `etcdutl cert create`. Empty: RELEASE-tls.
  secret: ""
  certManager:
    enabled: false
    # The issuer for the client port; it must fill in ca.crt. Whoever gets the name "root" from it is
    # root. Empty: a new CA, as the Issuer RELEASE-ca. Peers always get a CA of their own.
    issuerRef: {}
    # More names under which clients call the members.
    dnsNames: []

auth:
  # Adds root and the following, and enables authentication. Nothing is ever revoked or disabled.
  enabled: false
  # app: [{access: readwrite, prefix: /app/}]
  roles: {}
  # app: {roles: [app], password: {secret: app, key: password}}
  # A user without a password logs in by a certificate with that common name.
  users: {}

archive:
  enabled: false
  # A Secret with BACKUP_ARCHIVE and the variables for S3. Empty: RELEASE-archive.
  secret: ""
  # A Secret that is mounted at /etc/etcd/archive, for BACKUP_KEY_FILE and AWS_CA_BUNDLE.
  filesSecret: ""
  keep: 7d
  resources:
    requests: {cpu: 100m, memory: 96Mi}

restore:
  # A name that no earlier restore has had. Each restore happens once.
  id: ""
  # Either a timeline of the archive: its end, or a revision, or a time such as 2026-03-01T14:30:00Z.
  timeline: 0
  revision: 0
  time: ""
  # Or a snapshot: a nightly copy (s3://...), or a file on a claim that all Pods can mount.
  snapshot: ""
  claim: ""
  # Makes clients drop caches that are newer than the restored data. 0 keeps the revision.
  bumpRevision: 1000000000

# PodMonitors and alert rules for the Prometheus Operator.
monitoring:
  enabled: false
  # The labels by which your Prometheus selects them.
  labels: {}

# Lets only one member be evicted at a time.
disruptionBudget: true

# For each label of nodes: DoNotSchedule or ScheduleAnyway, if the members cannot be spread evenly.
spread:
  kubernetes.io/hostname: DoNotSchedule

# Only for the members: a rule that keeps them apart would leave no node for the other Pods.
affinity: {}

# /livez needs no quorum, so a member is not restarted because the others are down.
probes:
  startup: {httpGet: {path: /livez, port: 2381}, periodSeconds: 2, failureThreshold: 300}
  liveness: {httpGet: {path: /livez, port: 2381}, timeoutSeconds: 10, failureThreshold: 6}
  readiness: {httpGet: {path: /readyz, port: 2381}, timeoutSeconds: 5, periodSeconds: 5}

resources:
  requests: {cpu: 200m, memory: 256Mi}

# These go into the spec of every Pod, as they are.
pod:
  # nodeSelector, tolerations, priorityClassName, serviceAccountName
  securityContext:
    runAsNonRoot: true
    runAsUser: 65532
    runAsGroup: 65532
    fsGroup: 65532
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile: {type: RuntimeDefault}
