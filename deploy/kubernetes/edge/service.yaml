apiVersion: v1
kind: Service
metadata:
  name: firebreak-edge
spec:
  type: LoadBalancer
  externalTrafficPolicy: Local # keeps the client's address for X-Forwarded-For
  selector: {app.kubernetes.io/name: firebreak-edge}
  ports:
  - {name: http, port: 80}
  - {name: https, port: 443}
---
# A budget ignores minReadySeconds. Between the drains of two nodes, wait until your load balancer uses
# the pod that has moved.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: firebreak-edge
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {app.kubernetes.io/name: firebreak-edge}
