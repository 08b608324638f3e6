# Tokens and other processes store the address of each global node, so each pod has its own Service.
# A load balancer must pass both protocols through, also from pods of this cluster.
apiVersion: v1
kind: Service
metadata:
  name: firebreak-global-0
spec:
  publishNotReadyAddresses: true
  selector: {statefulset.kubernetes.io/pod-name: firebreak-global-0}
  ports:
  - {name: grpc, port: 7501}
  - {name: gossip, port: 7500, protocol: UDP}
---
apiVersion: v1
kind: Service
metadata:
  name: firebreak-global-1
spec:
  publishNotReadyAddresses: true
  selector: {statefulset.kubernetes.io/pod-name: firebreak-global-1}
  ports:
  - {name: grpc, port: 7501}
  - {name: gossip, port: 7500, protocol: UDP}
---
apiVersion: v1
kind: Service
metadata:
  name: firebreak-global-2
spec:
  publishNotReadyAddresses: true
  selector: {statefulset.kubernetes.io/pod-name: firebreak-global-2}
  ports:
  - {name: grpc, port: 7501}
  - {name: gossip, port: 7500, protocol: UDP}
