# Three members of examples/c/kv.c on Kubernetes 1.31 or newer. docs/operations/deployment.md
# explains this file. The image needs kv, raftctl, sh, sleep and timeout in its PATH.
#
#   kubectl create secret generic kv --from-literal=cluster-key="$(raftctl cluster-key)"
#   kubectl apply -f kubernetes.yml

# Gives each pod the name that the other members dial.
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
---
# Sends clients to the members that are ready. kv does not authenticate its clients.
apiVersion: v1
kind: Service
metadata:
  name: kv-clients
spec:
  selector: {app: kv}
  ports:
    - {name: clients, port: 8001}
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
          image: kv:1.0.0-rc.1
          # No shell in between, so that kv receives SIGTERM.
          command: [kv]
          args: [
            --node, $(NODE_ID),
            --directory, $(LIBRAFT_DIRECTORY),
            --listen, "0.0.0.0:7001",
            --advertise, "kv-$(NODE_ID).kv:7001",
            --clients, "0.0.0.0:8001",
            # All members, at every start. An emptied pod rejoins, and cannot form a second group.
            --member, "1=kv-1.kv:7001",
            --member, "2=kv-2.kv:7001",
            --member, "3=kv-3.kv:7001",
          ]
          env:
            - name: NODE_ID
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}
            # raftctl reads this too, in the probe and under `kubectl exec`.
            - {name: LIBRAFT_DIRECTORY, value: /var/lib/kv/raft}
            - name: LIBRAFT_CLUSTER_KEY
              valueFrom:
                secretKeyRef: {name: kv, key: cluster-key}
            - {name: STOP_WAIT_SECONDS, value: "60"}
          ports:
            - {name: raft, containerPort: 7001}
            - {name: clients, containerPort: 8001}
          # No liveness or startup probe: a restart does not help if a majority is missing, and
          # would interrupt a long restore.
          readinessProbe:
            exec:
              command: [raftctl, ready, --timeout, "4"]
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
            # Some commands of raftctl need it, and Java extracts its native library there.
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: tmp, emptyDir: {}}
  volumeClaimTemplates:
    # The default storage class must be a disk that honours syncs, not a network file system.
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
