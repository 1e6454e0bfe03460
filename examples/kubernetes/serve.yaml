apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: orders
spec:
  serviceName: orders-peers
  replicas: 3
  podManagementPolicy: Parallel # the first pod is not ready until the others run
  selector:
    matchLabels: { app: orders }
  template:
    metadata:
      labels: { app: orders }
    spec:
      securityContext: { fsGroup: 1000 } # lets a user other than root write to the volume
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: { app: orders }
      containers:
        - name: orders
          image: registry.example.com/orders:1
          command: [node_modules/.bin/tutti, serve, orders]
          args: ["--servers=$(SERVERS)", "--peers=orders-peers", "--log=/data/log", "--http=0.0.0.0:7476"]
          env:
            - { name: SERVERS, value: "orders-0,orders-1,orders-2" }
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
            successThreshold: 5
          livenessProbe:
            httpGet: { path: /livez, port: status }
            timeoutSeconds: 5
            failureThreshold: 6
          volumeMounts:
            - { name: data, mountPath: /data }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 10Gi }
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: orders-web
spec:
  replicas: 2 # any number, or an autoscaler
  selector:
    matchLabels: { app: orders-web }
  template:
    metadata:
      labels: { app: orders-web }
    spec:
      containers:
        - name: web
          image: registry.example.com/orders:1
          command: [node, app.mjs]
          env:
            - { name: PEERS, value: orders-peers }
            - name: TUTTI_SECRET
              valueFrom:
                secretKeyRef: { name: orders, key: secret }
          ports:
            - { name: http, containerPort: 3000 }
          resources:
            requests: { cpu: 250m, memory: 256Mi }
          readinessProbe:
            tcpSocket: { port: http }
            periodSeconds: 2
          lifecycle:
            preStop: # the service needs a moment to stop sending requests here
              exec: { command: [node, -e, "setTimeout(() => {}, 15000)"] }
---
apiVersion: v1
kind: Service
metadata:
  name: orders-web
spec:
  selector: { app: orders-web }
  ports:
    - { name: http, port: 80, targetPort: http }
