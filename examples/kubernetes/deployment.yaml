apiVersion: apps/v1
kind: Deployment
metadata:
  name: orders
spec:
  replicas: 3
  minReadySeconds: 10
  strategy:
    rollingUpdate: { maxSurge: 0, maxUnavailable: 1 } # with a fourth pod, 2 would be no majority
  selector:
    matchLabels: { app: orders }
  template:
    metadata:
      labels: { app: orders }
    spec:
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels: { app: orders }
      containers:
        - name: orders
          image: registry.example.com/orders:1
          command: [node, member.mjs]
          env:
            - { name: PEERS, value: orders-peers }
            - { name: SERVERS, value: "3" }
            - name: TUTTI_SECRET
              valueFrom:
                secretKeyRef: { name: orders, key: secret }
          ports:
            - { name: tutti, containerPort: 7475, protocol: UDP }
            - { name: status, containerPort: 7476 }
          resources:
            requests: { cpu: 250m, memory: 256Mi }
          readinessProbe:
            httpGet: { path: /healthz, port: status }
            periodSeconds: 2
          livenessProbe:
            httpGet: { path: /livez, port: status }
            timeoutSeconds: 5
            failureThreshold: 6
