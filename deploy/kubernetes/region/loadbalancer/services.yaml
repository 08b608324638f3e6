apiVersion: v1
kind: Service
metadata: {name: firebreak-region-0, namespace: firebreak}
spec:
  type: LoadBalancer
  publishNotReadyAddresses: true
  selector: {statefulset.kubernetes.io/pod-name: firebreak-region-0}
  ports:
  - {name: grpc, port: 7401}
---
apiVersion: v1
kind: Service
metadata: {name: firebreak-region-1, namespace: firebreak}
spec:
  type: LoadBalancer
  publishNotReadyAddresses: true
  selector: {statefulset.kubernetes.io/pod-name: firebreak-region-1}
  ports:
  - {name: grpc, port: 7401}
---
apiVersion: v1
kind: Service
metadata: {name: firebreak-region-2, namespace: firebreak}
spec:
  type: LoadBalancer
  publishNotReadyAddresses: true
  selector: {statefulset.kubernetes.io/pod-name: firebreak-region-2}
  ports:
  - {name: grpc, port: 7401}
