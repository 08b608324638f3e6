# Each pod keeps its identity and its last map on a volume, so it can restart while the fleet is down.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: firebreak-edge
spec:
  replicas: 2
  serviceName: firebreak-edge
  podManagementPolicy: Parallel
  minReadySeconds: 10 # for the load balancer to find a new pod
  selector:
    matchLabels: {app.kubernetes.io/name: firebreak-edge}
  template:
    metadata:
      labels: {app.kubernetes.io/name: firebreak-edge}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 45
      securityContext:
        runAsNonRoot: true
        runAsUser: 990
        runAsGroup: 990
        fsGroup: 990
        fsGroupChangePolicy: OnRootMismatch # keeps the keys private
        seccompProfile: {type: RuntimeDefault}
        # Redirects to HTTPS name Envoy's port, so it must be the public one.
        sysctls: [{name: net.ipv4.ip_unprivileged_port_start, value: "80"}]
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - weight: 100
            podAffinityTerm:
              topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: firebreak-edge}
          - weight: 50
            podAffinityTerm:
              topologyKey: topology.kubernetes.io/zone
              labelSelector:
                matchLabels: {app.kubernetes.io/name: firebreak-edge}
      initContainers:
      - name: bootstrap
        image: firebreak
        command: [cp, /usr/share/firebreak/envoy-bootstrap.yaml, /etc/envoy/]
        resources:
          requests: {cpu: 10m, memory: 16Mi}
        volumeMounts:
        - {name: envoy, mountPath: /etc/envoy}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL]}
      # As a sidecar, the edge has its routes before Envoy starts, and stops after it.
      - name: edge
        image: firebreak
        restartPolicy: Always
        args:
        - run
        - --role=edge
        - --join-file=/etc/firebreak/token/token
        - --settings=/etc/firebreak/settings/edge.toml
        - --dir=/var/lib/firebreak/state
        - --address=$(POD_IP)
        env:
        - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
        ports:
        - {name: probes, containerPort: 7704}
        startupProbe: # passes without a router if the volume has a map
          httpGet: {path: /readyz, port: 7704}
          periodSeconds: 1
          failureThreshold: 3600
        livenessProbe:
          httpGet: {path: /livez, port: 7704}
          timeoutSeconds: 5
          failureThreshold: 6
        lifecycle:
          # Envoy asks its clients to reconnect, which takes them to another pod. Its image has no curl.
          preStop:
            exec:
              command: [curl, -sm5, -XPOST, --unix-socket, /etc/envoy/admin.sock, http://envoy/healthcheck/fail]
          # Undoes that if only this container has restarted.
          postStart:
            exec:
              command: [sh, -c, "curl -sm5 -XPOST --unix-socket /etc/envoy/admin.sock http://envoy/healthcheck/ok || true"]
        resources:
          requests: {cpu: 50m, memory: 128Mi}
        volumeMounts:
        - {name: data, mountPath: /var/lib/firebreak}
        - {name: envoy, mountPath: /etc/envoy}
        - {name: token, mountPath: /etc/firebreak/token}
        - {name: settings, mountPath: /etc/firebreak/settings}
        - {name: certificates, mountPath: /etc/firebreak/certificates}
        - {name: routes, mountPath: /etc/firebreak/routes}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL]}
      containers:
      - name: envoy
        image: docker.io/envoyproxy/envoy:v1.40.2
        command:
        - envoy
        - --config-path
        - /etc/envoy/envoy-bootstrap.yaml
        - --config-yaml
        - "admin: {address: {pipe: {path: /etc/envoy/admin.sock}}}"
        - --disable-hot-restart
        - --concurrency # the default is a thread for each core of the node
        - "2"
        ports:
        - {name: http, containerPort: 80}
        - {name: https, containerPort: 443}
        readinessProbe: # Envoy listens once it has its routes
          tcpSocket: {port: http}
          periodSeconds: 2
        lifecycle:
          # Requests and WebSockets that outlast this time are cut. If your load balancer needs longer to
          # drop a pod, raise it together with terminationGracePeriodSeconds.
          preStop:
            sleep: {seconds: 30}
        resources:
          requests: {cpu: 100m, memory: 128Mi}
        volumeMounts:
        - {name: envoy, mountPath: /etc/envoy}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL]}
      volumes:
      - name: envoy
        emptyDir: {medium: Memory} # has copies of the certificates' keys
      - name: token
        secret: {secretName: firebreak-edge, optional: true, defaultMode: 0440}
      - name: settings
        configMap: {name: firebreak-edge}
      - name: routes
        configMap: {name: firebreak-edge-routes}
      # A renewal needs no restart. Without a certificate, port 443 is closed. For more Secrets, add sources
      # with items: [{key: tls.crt, path: shop.crt}, {key: tls.key, path: shop.key}].
      - name: certificates
        projected:
          defaultMode: 0440
          sources:
          - secret: {name: firebreak-edge-tls, optional: true}
  volumeClaimTemplates:
  - metadata:
      name: data
    spec:
      accessModes: [ReadWriteOnce]
      resources:
        requests: {storage: 1Gi}
