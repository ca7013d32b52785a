image:
  repository: localhost/coracle
  tag: ""
  pullSecrets: []
replicas: 3
settings:
  ETCD_AUTO_COMPACTION_RETENTION: 1h
  ETCD_AUTO_REPAIR: all
  ETCD_STRICT_GUARDS: "true"
storage:
  size: 10Gi
  className: ""
tls:
  secret: ""
  certManager:
    enabled: false
    issuerRef: {}
    dnsNames: []
auth:
  enabled: false
  roles: {}
  users: {}
archive:
  enabled: false
  secret: ""
  filesSecret: ""
  keep: 7d
  resources:
    requests: {cpu: 100m, memory: 96Mi}
restore:
  id: ""
  timeline: 0
  revision: 0
  time: ""
  snapshot: ""
  claim: ""
  bumpRevision: 1000000000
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
