# docs/deploying/helm.md explains the tasks.

# NAME below is the release's name, or RELEASE-CHART in a subchart. Never change it for a running cluster.
# nameOverride makes it RELEASE-nameOverride, and fullnameOverride replaces it.
nameOverride: ""
fullnameOverride: ""
clusterDomain: cluster.local

image:
  repository: localhost/coracle
  # Empty: the chart's own version. The chart appends "-shell".
  tag: ""
  # The digest of the image whose tag ends in "-shell".
  digest: ""
  pullPolicy: ""
  pullSecrets: []

# The number of members. A change adds or removes them one at a time.
# The chart's certificates name at least seven.
replicas: 3

# false: Pods whose volumes are all empty wait for a restore, and never create an empty cluster.
bootstrap: true

# Before an upgrade, a Job tries the image and the settings, and checks the quota, the quorum and the releases.
# It does not try extraEnv, and tries no settings if one names a file in an extra volume.
# false: the Job only removes surplus members.
preflight: true

# canary: only the last Pod gets the new values, even if another one fails or is deleted.
# false: an upgrade restarts no member, and only the Pods that you delete get the new values.
rollout: true

# ETCD_ variables for all members. A change restarts the members one at a time.
# Without ETCD_AUTO_REPAIR: all, you replace a lost member by command.
settings:
  ETCD_AUTO_COMPACTION_RETENTION: 1h
  ETCD_AUTO_REPAIR: all

# Each member's volume.
storage:
  size: 10Gi
  className: ""

tls:
  # false: plain HTTP for clients and peers.
  enabled: true
  # A Secret with the files of `etcdutl cert create`. Empty: NAME-tls if it exists, or else Helm makes certificates.
  secret: ""
  # Each of these users gets a certificate in the Secret NAME-client-USER, from Helm or cert-manager.
  clients: []
  # More names under which clients call the members. With issuerRef, add the headless Service if they call that.
  dnsNames: []
  certManager:
    enabled: false
    # The issuer for the client port; it must fill in ca.crt. Whoever gets the name "root" from it is
    # root. Empty: a new CA, as the Issuer NAME-ca. Peers always get a CA of their own.
    issuerRef: {}
    # The same as tls.dnsNames.
    dnsNames: []

auth:
  # Adds root and the following, and enables authentication. The chart never disables it.
  enabled: false
  # Also deletes the roles and permissions that are not listed here, and such users that the chart has not created.
  prune: false
  # app: [{access: readwrite, prefix: /app/}]
  roles: {}
  # app: {roles: [app], password: {secret: app, key: password}}
  # A user without a password logs in by a certificate with that common name.
  users: {}

archive:
  enabled: false
  # A Secret with BACKUP_ARCHIVE and the variables for S3. Empty: NAME-archive.
  secret: ""
  # A Secret that is mounted at /etc/etcd/archive, for BACKUP_KEY_FILE and AWS_CA_BUNDLE.
  filesSecret: ""
  # The archiver's own service account, so that only it has a web identity that may delete backups.
  serviceAccountName: ""
  # A volume in place of S3: the size of a new claim, or the name of an existing one.
  volume: {size: "", className: "", accessMode: ReadWriteOnce, claim: ""}
  keep: 7d
  # The time between two restore drills. Empty: 6h.
  drillInterval: ""
  resources:
    requests: {cpu: 100m, memory: 96Mi}

restore:
  # A name that no earlier restore has had. Each restore happens once.
  id: ""
  # Without an id: the upgrade only tries the timeline or the snapshot, beside the running cluster.
  check: false
  # Either a timeline of the archive: its end, or a revision, or a time such as 2026-03-01T14:30:00Z.
  timeline: 0
  revision: 0
  time: ""
  # Set one of these if the restore asks for --old-users or --new-users.
  oldUsers: false
  newUsers: false
  # Or a snapshot: a nightly copy (s3://...), or a file on a claim that all Pods can mount.
  snapshot: ""
  claim: ""
  # Or a snapshot that you copy into the first Pod.
  upload: false
  # Or the data of this Pod, after the loss of a majority.
  member: ""
  # Or the data that the restore with this id has replaced: the newest among the Pods, or with ID@POD that Pod's.
  undo: ""
  # Makes clients drop caches that are newer than the restored data. 0 keeps the revision.
  bumpRevision: 1000000000

# The Service for clients. Empty: NAME-client, of type ClusterIP. RELEASE in its name stands for the release's.
service: {name: "", type: "", nodePort: 0, loadBalancerSourceRanges: [], labels: {}, annotations: {}}

# Lets only members reach the peer port.
# A policy of your own must let members reach each other on ports 2379 to 2381.
networkPolicy:
  enabled: false
  # Who may reach ports 2379 and 2381, as the `from` of a NetworkPolicy. Empty: the Pods of this namespace.
  clients: []
  metrics: []

# For all objects, and for all Pods.
commonLabels: {}
commonAnnotations: {}
podAnnotations: {}

# For the members, as in the spec of a Pod.
podLabels: {}
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

# PodMonitors and alert rules for the Prometheus Operator.
monitoring:
  enabled: false
  # The labels by which your Prometheus selects them.
  labels: {}

# Lets only one member be evicted at a time.
disruptionBudget: true

# For each label of nodes: DoNotSchedule or ScheduleAnyway, if the members cannot be spread evenly.
# If all say DoNotSchedule, topology.kubernetes.io/zone defaults to ScheduleAnyway.
spread:
  kubernetes.io/hostname: DoNotSchedule

# true: a member waits for a node that has no other member, for example during a drain.
onePerNode: false

# Only for the members: a rule that keeps them apart would leave no node for the other Pods.
affinity: {}

# /livez needs no quorum, so a member is not restarted because the others are down.
probes:
  startup: {httpGet: {path: /livez, port: 2381}, periodSeconds: 2, failureThreshold: 300}
  liveness: {httpGet: {path: /livez, port: 2381}, timeoutSeconds: 10, failureThreshold: 6}
  readiness: {httpGet: {path: /readyz, port: 2381}, timeoutSeconds: 5, periodSeconds: 5}

# For the members. The Jobs get the same limits.
resources:
  requests: {cpu: 200m, memory: 256Mi}

# These go into the spec of every Pod, as they are.
pod:
  # nodeSelector, tolerations, priorityClassName, serviceAccountName
  securityContext:
    # runAsUser, runAsGroup and fsGroup are 65532, except on OpenShift, which assigns its own.
    runAsNonRoot: true
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile: {type: RuntimeDefault}
