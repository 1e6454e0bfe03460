apiVersion: v1
kind: Service
metadata:
  name: orders-peers
spec:
  clusterIP: None
  publishNotReadyAddresses: true # pods that wait for each other are not ready
  selector: { app: orders }
  ports:
    - { name: tutti, port: 7475, protocol: UDP }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: orders
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: orders }
