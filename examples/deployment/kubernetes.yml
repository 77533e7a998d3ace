apiVersion: apps/v1
kind: Deployment
metadata:
  name: visits
spec:
  replicas: 3
  # An old pod goes only when a new one has its partitions.
  strategy:
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
  selector:
    matchLabels: {app: visits}
  template:
    metadata:
      labels: {app: visits}
    spec:
      serviceAccountName: visits
      # The time that a pod has to hand its partitions off.
      terminationGracePeriodSeconds: 600
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: visits}
      containers:
        - name: visits
          image: visits:latest
          env:
            - name: PEER_RING_NODE_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: POD_IP
              valueFrom:
                fieldRef: {fieldPath: status.podIP}
            - {name: PEER_RING_CLUSTER, value: visits}
            - {name: PEER_RING_DISCOVERY_KUBERNETES_SERVICE, value: visits-peers}
            # More than half of the most pods that ever run, so that new pods found no second cluster.
            - {name: PEER_RING_RING_BOOTSTRAP_EXPECT, value: "3"}
            # The HTTP port takes admin operations, so no service exposes it.
            - {name: PEER_RING_LISTEN, value: "{peers: '$(POD_IP):7601', http: '$(POD_IP):7501', resp: null}"}
          readinessProbe:
            httpGet: {path: /readyz, port: 7501}
            periodSeconds: 2
          # Balancers learn that it goes, and the pod that replaces it starts.
          lifecycle:
            preStop:
              sleep: {seconds: 5}
---
apiVersion: v1
kind: Service
metadata:
  name: visits
spec:
  selector: {app: visits}
  ports:
    - {name: http, port: 80, targetPort: 8080}
---
# Where the nodes find each other, before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: visits-peers
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: visits}
  ports:
    - {name: peers, port: 7601}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: visits
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: visits}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: visits
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: visits
rules:
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: visits
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: visits}
subjects:
  - {kind: ServiceAccount, name: visits}
