apiVersion: v1
kind: ServiceAccount
metadata:
  name: firebreak-import
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: firebreak-import
rules:
- apiGroups: [discovery.k8s.io]
  resources: [endpointslices]
  verbs: [create, patch, deletecollection]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: firebreak-import
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: firebreak-import}
subjects:
- {kind: ServiceAccount, name: firebreak-import}
