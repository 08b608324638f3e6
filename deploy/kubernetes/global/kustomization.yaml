# Three global nodes: see docs/guides/kubernetes-fleet.md. Their namespace must have:
#   the Secret firebreak-global, with the key token
#   the ConfigMap firebreak-cluster, with the keys name and domain
# A pod joins as POD-NAME, so each cluster needs another name. Others connect to it at POD.DOMAIN.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: firebreak
resources:
- services.yaml
- statefulset.yaml
configMapGenerator:
- name: firebreak-global
  files: [global.toml]
