# Contexts and edges store the address of each router, so each pod has its own Service.
# A load balancer must pass TCP through, also from pods of this cluster.
apiVersion: v1
kind: Service
metadata:
  name: firebreak-router-0
spec:
  publishNotReadyAddresses: true
  selector: {statefulset.kubernetes.io/pod-name: firebreak-router-0}
  ports:
  - {name: grpc, port: 7601}
---
apiVersion: v1
kind: Service
metadata:
  name: firebreak-router-1
spec:
  publishNotReadyAddresses: true
  selector: {statefulset.kubernetes.io/pod-name: firebreak-router-1}
  ports:
  - {name: grpc, port: 7601}
