# Three members with storage and TLS. docs/deploying/containers.md shows how to make the Secret etcd-tls.
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: etcd}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: coracle}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: etcd}
data:
  ETCD_INITIAL_CLUSTER_STATE: new
  ETCD_INITIAL_CLUSTER: etcd-0=https://etcd-0.etcd:2380,etcd-1=https://etcd-1.etcd:2380,etcd-2=https://etcd-2.etcd:2380
  ETCD_DATA_DIR: /var/lib/etcd/data
  ETCD_AUTO_COMPACTION_RETENTION: 1h
  ETCD_CERT_FILE: /etc/etcd/tls/member.crt
  ETCD_CLIENT_CERT_AUTH: "true"
  ETCD_KEY_FILE: /etc/etcd/tls/member.key
  ETCD_LISTEN_CLIENT_URLS: https://0.0.0.0:2379
  ETCD_LISTEN_METRICS_URLS: http://0.0.0.0:2381
  ETCD_LISTEN_PEER_URLS: https://0.0.0.0:2380
  ETCD_PEER_CERT_FILE: /etc/etcd/tls/member-peer.crt
  ETCD_PEER_CLIENT_CERT_AUTH: "true"
  ETCD_PEER_KEY_FILE: /etc/etcd/tls/member-peer.key
  ETCD_PEER_TRUSTED_CA_FILE: /etc/etcd/tls/peer-ca.crt
  ETCD_TRUSTED_CA_FILE: /etc/etcd/tls/ca.crt
  # For `kubectl exec etcd-0 -- etcdctl ...`.
  ETCDCTL_ENDPOINTS: https://127.0.0.1:2379
  ETCDCTL_CACERT: /etc/etcd/tls/ca.crt
  ETCDCTL_CERT: /etc/etcd/tls/root.crt
  ETCDCTL_KEY: /etc/etcd/tls/root.key
---
apiVersion: v1
kind: Service
metadata: {name: etcd}
spec:
  clusterIP: None
  # Members must find each other before any of them can be ready.
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: coracle}
  ports:
    - {name: peer, port: 2380}
    - {name: metrics, port: 2381}
---
apiVersion: v1
kind: Service
metadata: {name: etcd-client}
spec:
  selector: {app.kubernetes.io/name: coracle}
  ports:
    - {name: client, port: 2379}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: etcd}
spec:
  serviceName: etcd
  replicas: 3
  # The first member cannot become ready alone.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  selector:
    matchLabels: {app.kubernetes.io/name: coracle}
  template:
    metadata:
      labels: {app.kubernetes.io/name: coracle}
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
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          # For production: a member then waits for a node that has no other member, for example during a drain.
          # minDomains: 3
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels: {app.kubernetes.io/name: coracle}
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels: {app.kubernetes.io/name: coracle}
      containers:
        - name: etcd
          image: localhost/coracle:latest
          envFrom:
            - configMapRef: {name: etcd}
            # Only the Helm chart creates this. With it, an empty member can only join.
            - configMapRef: {name: etcd-bootstrapped, optional: true}
          env:
            # An empty member then rejoins under a new ID, and never bootstraps while another one is silent.
            - {name: ETCD_AUTO_REPAIR, value: all}
            - {name: ETCD_CLIENT_CRL_FILE, value: /etc/etcd/tls/ca.crl}
            - {name: ETCD_PEER_CRL_FILE, value: /etc/etcd/tls/peer-ca.crl}
            - {name: ETCD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: ETCD_INITIAL_CLUSTER_TOKEN, value: "$(NAMESPACE)"}
            - {name: ETCD_INITIAL_ADVERTISE_PEER_URLS, value: "https://$(ETCD_NAME).etcd:2380"}
            - {name: ETCD_ADVERTISE_CLIENT_URLS, value: "https://$(ETCD_NAME).etcd.$(NAMESPACE).svc:2379"}
          ports:
            - {name: client, containerPort: 2379}
            - {name: peer, containerPort: 2380}
            - {name: metrics, containerPort: 2381}
          livenessProbe:
            failureThreshold: 6
            httpGet:
              path: /livez
              port: 2381
            timeoutSeconds: 10
          readinessProbe:
            httpGet:
              path: /readyz
              port: 2381
            periodSeconds: 5
            timeoutSeconds: 5
          startupProbe:
            failureThreshold: 300
            httpGet:
              path: /livez
              port: 2381
            periodSeconds: 2
          resources:
            requests:
              cpu: 200m
              memory: 256Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/etcd}
            - {name: tls, mountPath: /etc/etcd/tls, readOnly: true}
      volumes:
        - name: tls
          secret: {secretName: etcd-tls, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
