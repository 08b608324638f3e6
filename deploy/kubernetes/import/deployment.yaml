# The slices stay while no pod runs. So the pod needs no volume, and can leave a dead node quickly.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: firebreak-import
spec:
  replicas: 1 # two would undo each other's changes
  strategy: {type: Recreate}
  selector:
    matchLabels: {app.kubernetes.io/name: firebreak-import}
  template:
    metadata:
      labels: {app.kubernetes.io/name: firebreak-import}
    spec:
      serviceAccountName: firebreak-import
      enableServiceLinks: false
      shareProcessNamespace: true # the pause process reaps a curl that was killed at its timeout
      tolerations:
      - {key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 10}
      - {key: node.kubernetes.io/not-ready, operator: Exists, effect: NoExecute, tolerationSeconds: 10}
      securityContext:
        runAsNonRoot: true
        runAsUser: 990
        runAsGroup: 990
        fsGroup: 990
        seccompProfile: {type: RuntimeDefault}
      containers:
      - name: edge
        image: firebreak
        args:
        - run
        - --role=edge
        - --name=import
        - --join-file=/etc/firebreak/token/token
        - --settings=/etc/firebreak/settings/edge.toml
        - --dir=/var/lib/firebreak/state
        - --address=$(POD_IP)
        env:
        - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
        ports:
        - {name: probes, containerPort: 7704}
        startupProbe: # passes once the slices are applied
          httpGet: {path: /readyz, port: probes}
          periodSeconds: 1
          failureThreshold: 3600
        livenessProbe:
          httpGet: {path: /livez, port: probes}
          timeoutSeconds: 5
          failureThreshold: 6
        resources:
          requests: {cpu: 20m, memory: 64Mi}
        volumeMounts:
        - {name: data, mountPath: /var/lib/firebreak}
        - {name: tmp, mountPath: /tmp}
        - {name: token, mountPath: /etc/firebreak/token}
        - {name: settings, mountPath: /etc/firebreak/settings}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL]}
      volumes:
      - {name: data, emptyDir: {}}
      - {name: tmp, emptyDir: {}}
      - name: token
        secret: {secretName: firebreak-import, defaultMode: 0440}
      - name: settings
        configMap: {name: firebreak-import}
