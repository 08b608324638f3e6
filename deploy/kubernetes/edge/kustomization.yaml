# Two edges, each with an Envoy, behind a load balancer. They serve the fleet's routes.
# This needs Kubernetes 1.30, a default StorageClass, and the Secret firebreak-edge. Its key token comes from:
#   firebreak token create --role edge --region REGION --short-lived
# Such a token lasts a year, and lets the pods' names repeat in other clusters. Only a pod with an empty
# volume needs it. The fleet raises no alarm when such an edge is gone, so monitor the pods.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: firebreak
resources:
- statefulset.yaml
- service.yaml
configMapGenerator:
- name: firebreak-edge
  files: [edge.toml]
# Your settings for routes, such as files: [shop.example.com.yaml]. A key cannot contain +, so give
# such a file its name with 'items' in the volume routes.
- name: firebreak-edge-routes
