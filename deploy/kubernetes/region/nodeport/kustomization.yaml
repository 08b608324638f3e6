# For routers and edges that reach the cluster's nodes, but not its pods. Pod N advertises port 3007N of
# the node that runs it. Gossip stays on pod addresses. List this directory under 'components'.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources: [services.yaml]
patches:
- patch: |
    apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: firebreak-region, namespace: firebreak}
    spec:
      template:
        spec:
          containers:
          - name: node
            env:
            - name: POD_INDEX
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}
            - name: GATEWAY_HOST
              valueFrom:
                fieldRef: {fieldPath: status.hostIP}
            - {name: GATEWAY_PORT, value: 3007$(POD_INDEX)}
