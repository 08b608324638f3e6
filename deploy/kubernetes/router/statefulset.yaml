# A NetworkPolicy must allow:
#   in    TCP 7601 from every process and from people; 7604 from Prometheus
#   out   TCP 7401 to region nodes, 7501 to global nodes and 7601 to routers; DNS
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: firebreak-router
spec:
  # A further pod needs a Service and a token. After scaling down, run 'firebreak leave router/POD-NAME'.
  replicas: 2
  serviceName: firebreak-router
  podManagementPolicy: Parallel
  minReadySeconds: 10 # lets a pod catch up before a rollout stops the next
  selector:
    matchLabels: {app.kubernetes.io/name: firebreak-router}
  template:
    metadata:
      labels:
        app.kubernetes.io/name: firebreak-router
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
                matchLabels: {app.kubernetes.io/name: firebreak-router}
          - weight: 50
            podAffinityTerm:
              topologyKey: topology.kubernetes.io/zone
              labelSelector:
                matchLabels: {app.kubernetes.io/name: firebreak-router}
      containers:
      - name: router
        image: firebreak
        args:
        - run
        - --join
        - --role=router
        - --dir=/var/lib/firebreak/state
        - --settings=/etc/firebreak/router.toml
        - --name=$(POD)-$(CLUSTER)
        - --address=$(POD).$(DOMAIN)
        # The first token names only the temporary pod. With these, a pod that lost its volume gets a clear refusal.
        # They need not exist.
        - --global=firebreak-global-0:7501,firebreak-global-1:7501
        env:
        # The pod waits for this Secret, so keep it after the token is used up.
        - name: FIREBREAK_TOKEN
          valueFrom:
            secretKeyRef: {name: firebreak-router, key: token}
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
        - {name: grpc, containerPort: 7601}
        - {name: metrics, containerPort: 7604}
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
          requests: {cpu: 100m, memory: 512Mi}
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
        configMap: {name: firebreak-router}
      - {name: tmp, emptyDir: {}}
  # With its keys and last directory, a router restarts while all global nodes are down.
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
  name: firebreak-router
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {app.kubernetes.io/name: firebreak-router}
