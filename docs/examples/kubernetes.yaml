# Runs `server.mjs` as three pods. See the guide "Deployment".
apiVersion: v1
kind: Service
metadata: { name: web-members }
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: web }
  ports:
    - { name: tcp-gossip, port: 7946, appProtocol: tcp }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: web }
spec:
  replicas: 3
  selector: { matchLabels: { app: web } }
  strategy: { rollingUpdate: { maxUnavailable: 0, maxSurge: 1 } }
  template:
    metadata: { labels: { app: web } }
    spec:
      securityContext: { runAsNonRoot: true, runAsUser: 1000, seccompProfile: { type: RuntimeDefault } }
      containers:
        - name: web
          image: registry.example.org/web
          env:
            - { name: SEEDS, value: web-members }
            - { name: ADVERTISE, valueFrom: { fieldRef: { fieldPath: status.podIP } } }
            - { name: ENVIRONMENT, valueFrom: { fieldRef: { fieldPath: metadata.namespace } } }
            - { name: FOLKMOOT_KEY, valueFrom: { secretKeyRef: { name: web, key: cluster-key } } }
          readinessProbe: { httpGet: { path: /readyz, port: 8080 } }
          livenessProbe: { httpGet: { path: /healthz, port: 8080 }, timeoutSeconds: 5, failureThreshold: 6 }
          resources: { requests: { cpu: 100m, memory: 512Mi }, limits: { memory: 512Mi } }
          securityContext:
            { readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: web }
spec: { maxUnavailable: 1, unhealthyPodEvictionPolicy: AlwaysAllow, selector: { matchLabels: { app: web } } }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: web }
spec:
  podSelector: { matchLabels: { app: web } }
  ingress:
    - from: [{ podSelector: { matchLabels: { app: web } } }]
      ports: [{ port: 7946, protocol: TCP }, { port: 7946, protocol: UDP }, { port: 7947, protocol: TCP }]
    - ports: [{ port: 8080 }]
