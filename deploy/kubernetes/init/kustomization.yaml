# The temporary first host of a new fleet: see docs/guides/kubernetes-fleet.md. Applying this starts nothing.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: firebreak
resources:
- cronjob.yaml
