# For routers and edges that reach neither pods nor nodes. Each pod gets a load balancer, which must pass
# TCP through. Add your cloud's annotation for an internal one. Gossip stays on pod addresses.
#
# List this directory under 'components', and say what stands before and after a pod's number:
#   configMapGenerator:
#   - {name: firebreak-gateways, namespace: firebreak, literals: [prefix=fra-, suffix=.example.net]}
# Then point fra-0.example.net at the Service firebreak-region-0, and so on. For the reserved addresses
# 10.0.0.20 to 10.0.0.22, use prefix=10.0.0.2 and an empty suffix.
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
            - name: GATEWAY_PREFIX
              valueFrom:
                configMapKeyRef: {name: firebreak-gateways, key: prefix}
            - name: GATEWAY_SUFFIX
              valueFrom:
                configMapKeyRef: {name: firebreak-gateways, key: suffix}
            - name: GATEWAY_HOST
              value: $(GATEWAY_PREFIX)$(POD_INDEX)$(GATEWAY_SUFFIX)
              valueFrom: null
