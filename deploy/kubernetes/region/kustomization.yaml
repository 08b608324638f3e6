# One cluster as one region: see docs/guides/kubernetes.md.
# It needs the namespace firebreak, and there the Secret firebreak-region with the key token. Neither
# is a resource here, so that pruning cannot delete the volumes or overwrite the token.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: firebreak
resources:
- rbac.yaml
- statefulset.yaml
# The ConfigMap's name ends in a hash of its files, so a change restarts the pods one at a time.
configMapGenerator:
- name: firebreak-region
  files: [node.toml, worker.toml]
