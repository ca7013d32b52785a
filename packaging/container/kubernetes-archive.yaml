# The continuous backup for kubernetes.yaml. docs/deploying/containers.md shows how to make the Secret etcd-archive.
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: etcd-archive}
spec:
  # Two archivers on one archive do no harm, so an update starts the new one first.
  replicas: 1
  selector:
    matchLabels: {app.kubernetes.io/name: coracle-archive}
  template:
    metadata:
      labels: {app.kubernetes.io/name: coracle-archive}
    spec:
      # Service links would add variables such as ETCD_CLIENT_PORT, which look like settings.
      enableServiceLinks: false
      automountServiceAccountToken: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: follow
          image: localhost/coracle:latest
          command: [etcd-backup, follow]
          envFrom:
            - secretRef: {name: etcd-archive}
          env:
            - {name: BACKUP_ARCHIVE_KEEP, value: "7d"}
            - {name: TMPDIR, value: /tmp}
            - {name: BACKUP_ARCHIVE_METRICS_ADDR, value: ":2389"}
            - name: ETCDCTL_ENDPOINTS
              value: https://etcd-0.etcd:2379,https://etcd-1.etcd:2379,https://etcd-2.etcd:2379
            - {name: ETCDCTL_CACERT, value: /etc/etcd/tls/ca.crt}
            - {name: ETCDCTL_CERT, value: /etc/etcd/tls/root.crt}
            - {name: ETCDCTL_KEY, value: /etc/etcd/tls/root.key}
          ports:
            - {name: metrics, containerPort: 2389}
          # A restart would lose the changes that wait for the bucket, so no probe looks at the age.
          readinessProbe: {httpGet: {path: /metrics, port: 2389}, timeoutSeconds: 5}
          resources:
            requests:
              cpu: 100m
              memory: 96Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: tmp, mountPath: /tmp}
            - {name: tls, mountPath: /etc/etcd/tls, readOnly: true}
      volumes:
        - {name: tmp, emptyDir: {}} # for drills, and `kubectl exec ... etcd-backup verify`
        - name: tls
          secret:
            secretName: etcd-tls
            defaultMode: 0440
            items:
              - {key: ca.crt, path: ca.crt}
              - {key: root.crt, path: root.crt}
              - {key: root.key, path: root.key}
