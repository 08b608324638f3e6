# An edge that fills Services without a selector, so that pods reach the apps in edge.toml.
# 'firebreak template --example kubernetes-import' has the rules and limits.
#
# It needs the Secret firebreak-import. Its key token comes from:
#   firebreak token create --role edge --region REGION --short-lived
# Each new pod joins again, so replace the token within a year. The fleet raises no alarm when such an edge
# is gone, so monitor the pod.
#
# The slices outlive the Deployment. To remove them:
#   kubectl -n firebreak delete endpointslices -l endpointslice.kubernetes.io/managed-by=firebreak-import
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: firebreak # of the Services too; the pod may change every EndpointSlice there
resources:
- deployment.yaml
- rbac.yaml
configMapGenerator:
- name: firebreak-import
  files: [edge.toml]
