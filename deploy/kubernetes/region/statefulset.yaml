# A NetworkPolicy must allow:
#   between these pods   UDP 7400 and TCP 7401
#   in                   TCP 7401 from routers, edges and operators; 7404 and 7804 from Prometheus
#   out                  TCP 7501 to global nodes and 7601 to routers; DNS; the API server
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: firebreak-region
spec:
  # With two, the survivor of a failure is not ready. After scaling down, run 'firebreak leave REGION/POD'.
  replicas: 3
  serviceName: firebreak-region
  podManagementPolicy: Parallel
  minReadySeconds: 5
  selector:
    matchLabels: {app.kubernetes.io/name: firebreak-region}
  template:
    metadata:
      labels:
        app.kubernetes.io/name: firebreak-region
        sidecar.istio.io/inject: "false" # Firebreak has its own mutual TLS
      annotations:
        kubectl.kubernetes.io/default-container: node
        linkerd.io/inject: disabled
    spec:
      serviceAccountName: firebreak-region
      automountServiceAccountToken: false # only the worker mounts one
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
                matchLabels: {app.kubernetes.io/name: firebreak-region}
          - weight: 50
            podAffinityTerm:
              topologyKey: topology.kubernetes.io/zone
              labelSelector:
                matchLabels: {app.kubernetes.io/name: firebreak-region}
      containers:
      - name: node
        image: firebreak
        args:
        - run
        - --join
        - --role=region
        - --dir=/var/lib/firebreak/state
        - --settings=/etc/firebreak/node.toml
        - --address=$(POD_IP)
        - --seed=firebreak-region:7400
        env:
        - name: FIREBREAK_TOKEN # only a pod with an empty volume needs it
          valueFrom:
            secretKeyRef: {name: firebreak-region, key: token, optional: true}
        - name: POD_IP
          valueFrom:
            fieldRef: {fieldPath: status.podIP}
        # Routers and edges connect here. The components nodeport and loadbalancer change that.
        - name: GATEWAY_HOST
          valueFrom:
            fieldRef: {fieldPath: status.podIP}
        - {name: GATEWAY_PORT, value: "7401"}
        - {name: SQLITE_TMPDIR, value: /tmp}
        ports:
        - {name: gossip, containerPort: 7400, protocol: UDP}
        - {name: grpc, containerPort: 7401}
        - {name: node-metrics, containerPort: 7404}
        # All probes pass without peers, global nodes and the API server, so no outage restarts a pod.
        livenessProbe:
          httpGet: {path: /livez, port: node-metrics}
          timeoutSeconds: 5
          failureThreshold: 6
        readinessProbe:
          httpGet: {path: /startedz, port: node-metrics}
          periodSeconds: 2
          timeoutSeconds: 5
          successThreshold: 3 # routers need a moment to find the new address
        resources:
          requests: {cpu: 100m, memory: 256Mi}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL]}
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - {name: data, mountPath: /var/lib/firebreak}
        - {name: config, mountPath: /etc/firebreak, readOnly: true}
        - {name: socket, mountPath: /run/firebreak}
        - {name: tmp, mountPath: /tmp}
      - name: worker
        image: firebreak
        args: [run, --role=worker, --config=/etc/firebreak/worker.toml]
        ports:
        - {name: worker-metrics, containerPort: 7804}
        livenessProbe:
          httpGet: {path: /livez, port: worker-metrics}
          timeoutSeconds: 5
          failureThreshold: 6
        # This passes once the replica has published all pods, or after 30 s. Rollouts and drains wait for it.
        readinessProbe:
          httpGet: {path: /startedz, port: worker-metrics}
          periodSeconds: 2
          timeoutSeconds: 5
        resources:
          requests: {cpu: 50m, memory: 128Mi}
        securityContext:
          runAsUser: 991 # it shares only the socket with the node
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL]}
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - {name: config, mountPath: /etc/firebreak, readOnly: true}
        - {name: socket, mountPath: /run/firebreak, readOnly: true}
        - {name: api, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
      volumes:
      - name: config
        configMap: {name: firebreak-region}
      - {name: socket, emptyDir: {}}
      - {name: tmp, emptyDir: {}}
      - name: api
        projected:
          sources:
          - serviceAccountToken: {path: token}
          - configMap: {name: kube-root-ca.crt}
  # The keys, the database and its checkpoints. Use block storage or a local disk: NFS corrupts SQLite.
  volumeClaimTemplates:
  - metadata:
      name: data
    spec:
      accessModes: [ReadWriteOnce]
      resources:
        requests: {storage: 5Gi}
---
# By this name the pods find each other if all get new addresses while no global node runs.
apiVersion: v1
kind: Service
metadata:
  name: firebreak-region
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: firebreak-region}
  ports:
  - {name: gossip, port: 7400, protocol: UDP}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: firebreak-region
spec:
  maxUnavailable: 1 # to drain a cluster's only node, use 'kubectl drain --disable-eviction'
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {app.kubernetes.io/name: firebreak-region}
