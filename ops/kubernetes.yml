# Three members of a store on Kubernetes 1.31 or newer. docs/operations/deployment.md explains this
# file. Build an image with raftctl, sh, sleep and timeout in its PATH, and create a bucket for the
# backups. If the pods' service account has a role, kv-bucket needs no keys.
#
#   kubectl create secret generic kv --from-literal=cluster-key="$(raftctl cluster-key)"
#   kubectl create secret generic kv-bucket --from-literal=ARCHIVE=s3://my-bucket/kv \
#     --from-literal=AWS_REGION=... --from-literal=AWS_ACCESS_KEY_ID=... \
#     --from-literal=AWS_SECRET_ACCESS_KEY=...
#   kubectl apply -f kubernetes.yml

# The settings that all pods share. A pod reads them when it starts.
apiVersion: v1
kind: ConfigMap
metadata:
  name: kv
data:
  kv.toml: |
    cluster = "kv"
    listen_address = "0.0.0.0:7001"
    cluster_key_file = "/etc/kv/cluster-key"
    clients_max = 1000
    log_format = "json"
    # This port has no authentication.
    http_address = "0.0.0.0:7002"
    # Every point of the last 7 days, and one of each of 30 days.
    backup_retention_ms = "7d"
    retained_backup_days = 30
    # To encrypt the archive, add the output of `raftctl backup-key` to the secret as backup-key,
    # and keep a copy elsewhere.
    # backup_key_file = "/etc/kv/backup-key"
---
# Gives each pod the name that the other members and the clients dial.
apiVersion: v1
kind: Service
metadata:
  name: kv
spec:
  clusterIP: None
  # A member must be reachable before it can become ready.
  publishNotReadyAddresses: true
  selector: {app: kv}
  ports:
    - {name: raft, port: 7001}
    - {name: http, port: 7002}
---
# A pod is evicted only while the two others are ready.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: kv
spec:
  maxUnavailable: 1
  # Not AlwaysAllow: the majority may depend on a member that is not ready.
  unhealthyPodEvictionPolicy: IfHealthyBudget
  selector:
    matchLabels: {app: kv}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: kv
spec:
  serviceName: kv
  # Scaling does not change the members of the group: see docs/operations/members.md.
  replicas: 3
  # The ordinal is the node id, which cannot be 0.
  ordinals: {start: 1}
  # No node is ready on its own, so the default policy would wait forever for the first pod.
  podManagementPolicy: Parallel
  # RollingUpdate ignores the disruption budget, and may stop a pod while another one is down.
  updateStrategy: {type: OnDelete}
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels: {app: kv}
  template:
    metadata:
      labels: {app: kv}
      # The Prometheus Operator ignores these: give it a PodMonitor for the port `http`.
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "7002"
        prometheus.io/path: /metrics
    spec:
      # STOP_WAIT_SECONDS for the preStop hook, and then 30 s for `close`.
      terminationGracePeriodSeconds: 90
      automountServiceAccountToken: false
      affinity:
        # One host must not take two members with it.
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app: kv}
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        # Otherwise each start would open the node's private files to the group.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: kv
          image: raftctl:1.0.0-rc.3
          # No shell in between, so that it receives SIGTERM, and SIGHUP as process 1.
          command: [raftctl, serve]
          args:
            - --config=/etc/kv-config/kv.toml
            - --node-id=$(NODE_ID)
            # All members, at every start. An emptied pod rejoins, and cannot form a second group.
            - --members=1=kv-1.$(DOMAIN):7001,2=kv-2.$(DOMAIN):7001,3=kv-3.$(DOMAIN):7001
            - --advertised-address=kv-$(NODE_ID).$(DOMAIN):7001
            - --backup-to=$(ARCHIVE)
          envFrom:
            - secretRef: {name: kv-bucket}
          env:
            - name: NODE_ID
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}
            - name: NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            # Clients learn the names of the members, and may be in another namespace.
            - {name: DOMAIN, value: kv.$(NAMESPACE).svc}
            # Also for the hook, and for `kubectl exec`.
            - {name: LIBRAFT_DIRECTORY, value: /var/lib/kv/raft}
            - {name: STOP_WAIT_SECONDS, value: "60"}
          ports:
            - {name: raft, containerPort: 7001}
            - {name: http, containerPort: 7002}
          # No liveness or startup probe: a restart does not help if a majority is missing, and
          # would interrupt a long restore.
          readinessProbe:
            httpGet: {path: /ready, port: http}
            timeoutSeconds: 5
            periodSeconds: 5
            # The disruption budget must not count a member that has just failed.
            failureThreshold: 1
          lifecycle:
            # Delays a stop that would interrupt the group. A hook cannot refuse it.
            preStop:
              exec:
                command:
                  - sh
                  - -c
                  - timeout "$STOP_WAIT_SECONDS" sh -c 'until raftctl health --can-stop; do sleep 1; done'
          resources:
            requests: {cpu: 500m, memory: 512Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/kv}
            # Unlike a variable, the file follows changes of the secret.
            - {name: keys, mountPath: /etc/kv, readOnly: true}
            - {name: config, mountPath: /etc/kv-config, readOnly: true}
            # Some commands of raftctl need it.
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: keys
          secret: {secretName: kv, defaultMode: 0440}
        - {name: config, configMap: {name: kv}}
        - {name: tmp, emptyDir: {}}
  volumeClaimTemplates:
    # The default storage class must be a disk that honours syncs, not a network file system.
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
