apiVersion: v1
kind: ServiceAccount
metadata:
  name: firebreak-region
automountServiceAccountToken: false
---
# This role grants nothing until you bind it in each namespace that worker.toml lists:
#   kubectl -n NAMESPACE create rolebinding firebreak-region \
#     --clusterrole firebreak-region --serviceaccount firebreak:firebreak-region
# A kustomization that has such bindings must not set 'namespace', which would move them.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: firebreak-region
rules:
- apiGroups: [""]
  resources: [services]
  verbs: [list, watch]
- apiGroups: [discovery.k8s.io]
  resources: [endpointslices]
  verbs: [list, watch]
