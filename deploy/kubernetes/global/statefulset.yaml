# A NetworkPolicy must allow:
#   in    TCP 7501 from every process; UDP 7500 from global nodes; TCP 7504 from Prometheus
#   out   UDP 7500 and TCP 7501 to global nodes; TCP 7601 to routers; DNS
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: firebreak-global
spec:
  # A further pod needs a Service and a token. After scaling down, run 'firebreak leave global/POD-NAME'.
  replicas: 3
  serviceName: firebreak-global
  podManagementPolicy: Parallel
  minReadySeconds: 10 # lets a pod catch up before a rollout stops the next
  selector:
    matchLabels: {app.kubernetes.io/name: firebreak-global}
  template:
    metadata:
      labels:
        app.kubernetes.io/name: firebreak-global
        sidecar.istio.io/inject: "false" # Firebreak has its own mutual TLS
      annotations:
        linkerd.io/inject: disabled
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 990
        runAsGroup: 990
        fsGroup: 990
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          # Only preferred, so that a cluster of one node works.
          preferredDuringSchedulingIgnoredDuringExecution:
          - weight: 100
            podAffinityTerm:
              topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: firebreak-global}
          - weight: 50
            podAffinityTerm:
              topologyKey: topology.kubernetes.io/zone
              labelSelector:
                matchLabels: {app.kubernetes.io/name: firebreak-global}
      containers:
      - name: global
        image: firebreak
        args:
        - run
        - --join
        - --role=global
        - --dir=/var/lib/firebreak/state
        - --settings=/etc/firebreak/global.toml
        - --name=$(POD)-$(CLUSTER)
        - --address=$(POD).$(DOMAIN) # the node exits while this name does not resolve
        # The first token names only the temporary pod. With these, a pod that lost its volume gets a clear refusal.
        - --global=firebreak-global-0:7501,firebreak-global-1:7501
        env:
        # The pod waits for this Secret, so keep it after the token is used up.
        - name: FIREBREAK_TOKEN
          valueFrom:
            secretKeyRef: {name: firebreak-global, key: token}
        - name: POD
          valueFrom:
            fieldRef: {fieldPath: metadata.name}
        - name: CLUSTER
          valueFrom:
            configMapKeyRef: {name: firebreak-cluster, key: name}
        - name: DOMAIN
          valueFrom:
            configMapKeyRef: {name: firebreak-cluster, key: domain}
        - {name: SQLITE_TMPDIR, value: /tmp}
        ports:
        - {name: gossip, containerPort: 7500, protocol: UDP}
        - {name: grpc, containerPort: 7501}
        - {name: metrics, containerPort: 7504}
        # Both probes pass while all other processes are down, so no outage restarts a pod.
        livenessProbe:
          httpGet: {path: /livez, port: metrics}
          timeoutSeconds: 5
          failureThreshold: 6
        readinessProbe:
          httpGet: {path: /startedz, port: metrics}
          periodSeconds: 2
          timeoutSeconds: 5
          successThreshold: 3 # drains ignore minReadySeconds
        resources: # see docs/guides/sizing.md
          requests: {cpu: 50m, memory: 192Mi}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL]}
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - {name: data, mountPath: /var/lib/firebreak}
        - {name: config, mountPath: /etc/firebreak, readOnly: true}
        - {name: tmp, mountPath: /tmp}
      volumes:
      - name: config
        configMap: {name: firebreak-global}
      - {name: tmp, emptyDir: {}}
  # The volume has the key that issues certificates, so protect its snapshots too.
  # Use block storage or a local disk: NFS corrupts SQLite.
  volumeClaimTemplates:
  - metadata:
      name: data
    spec:
      accessModes: [ReadWriteOnce]
      resources:
        requests: {storage: 5Gi}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: firebreak-global
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {app.kubernetes.io/name: firebreak-global}
