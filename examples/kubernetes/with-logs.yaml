apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: orders
spec:
  serviceName: orders-peers
  replicas: 3 # or more, also by an autoscaler
  podManagementPolicy: Parallel # the first pod is not ready until the others run
  selector:
    matchLabels: { app: orders }
  template:
    metadata:
      labels: { app: orders }
    spec:
      securityContext: { fsGroup: 1000 } # lets a user other than root write to the volume
      topologySpreadConstraints: # each server has its own node, and further replicas run anywhere
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          minDomains: 3
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels: { app: orders }
            matchExpressions:
              - { key: apps.kubernetes.io/pod-index, operator: In, values: ["0", "1", "2"] }
      containers:
        - name: orders
          image: registry.example.com/orders:1
          command: [node, member.mjs]
          env:
            - { name: PEERS, value: orders-peers }
            - { name: SERVERS, value: "orders-0,orders-1,orders-2" }
            - { name: LOG_DIR, value: /data/log }
            - name: POD_NAME
              valueFrom:
                fieldRef: { fieldPath: metadata.name }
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
