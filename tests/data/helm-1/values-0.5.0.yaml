nameOverride: ""
fullnameOverride: ""
clusterDomain: cluster.local
image:
  repository: localhost/coracle
  tag: ""
  digest: ""
  pullPolicy: ""
  pullSecrets: []
replicas: 3
bootstrap: true
preflight: true
rollout: true
settings:
  ETCD_AUTO_COMPACTION_RETENTION: 1h
  ETCD_AUTO_REPAIR: all
  ETCD_STRICT_GUARDS: "true"
storage:
  size: 10Gi
  className: ""
tls:
  enabled: true
  secret: ""
  clients: []
  dnsNames: []
  certManager:
    enabled: false
    issuerRef: {}
    dnsNames: []
auth:
  enabled: false
  prune: false
  roles: {}
  users: {}
archive:
  enabled: false
  secret: ""
  filesSecret: ""
  volume: {size: "", className: "", accessMode: ReadWriteOnce, claim: ""}
  keep: 7d
  drillInterval: ""
  resources:
    requests: {cpu: 100m, memory: 96Mi}
restore:
  id: ""
  check: false
  timeline: 0
  revision: 0
  time: ""
  snapshot: ""
  claim: ""
  upload: false
  member: ""
  bumpRevision: 1000000000
service: {name: "", type: "", nodePort: 0, loadBalancerSourceRanges: [], labels: {}, annotations: {}}
networkPolicy:
  enabled: false
  clients: []
  metrics: []
commonLabels: {}
commonAnnotations: {}
podAnnotations: {}
podLabels: {}
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
monitoring:
  enabled: false
  labels: {}
disruptionBudget: true
spread:
  kubernetes.io/hostname: DoNotSchedule
affinity: {}
probes:
  startup: {httpGet: {path: /livez, port: 2381}, periodSeconds: 2, failureThreshold: 300}
  liveness: {httpGet: {path: /livez, port: 2381}, timeoutSeconds: 10, failureThreshold: 6}
  readiness: {httpGet: {path: /readyz, port: 2381}, timeoutSeconds: 5, periodSeconds: 5}
resources:
  requests: {cpu: 200m, memory: 256Mi}
pod:
  securityContext:
    runAsNonRoot: true
    runAsUser: 65532
    runAsGroup: 65532
    fsGroup: 65532
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile: {type: RuntimeDefault}
