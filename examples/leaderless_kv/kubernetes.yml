# Six storage nodes and two coordinators. The image must have the program leaderless_kv as its entry point.
apiVersion: v1
kind: ConfigMap
metadata:
  name: leaderless
data:
  storage.yml: |
    storage_node:
      bind_address: :8080
      bind_metrics_address: :9090
      clock_epoch_file_path: /data/epoch
      badger_db_folder: /data/records
  coordinator.yml: |
    coordinator_node:
      replication_level: 3
      bind_address: :8080
      bind_metrics_address: :9090
      storage_node_ids: [0, 1, 2, 3, 4, 5]
      dns_service_discovery: {storage_node_domain: storage, storage_node_port: 8080}
---
apiVersion: v1
kind: Service
metadata:
  name: storage
spec:
  clusterIP: None
  # Nodes must find each other before they are ready.
  publishNotReadyAddresses: true
  selector: {app: storage}
  ports: [{name: grpc, port: 8080}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: storage
spec:
  serviceName: storage
  replicas: 6
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: storage}
  template:
    metadata:
      labels: {app: storage}
    spec:
      containers:
        - name: storage
          image: leaderless-kv
          args: [/config/storage.yml]
          env:
            - name: NODE_ID
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}
          readinessProbe:
            httpGet: {path: /readyz, port: 9090}
          volumeMounts: [{name: config, mountPath: /config}, {name: data, mountPath: /data}]
      volumes: [{name: config, configMap: {name: leaderless}}]
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 4Gi}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: coordinator
spec:
  replicas: 2
  selector:
    matchLabels: {app: coordinator}
  template:
    metadata:
      labels: {app: coordinator}
    spec:
      containers:
        - name: coordinator
          image: leaderless-kv
          args: [/config/coordinator.yml]
          readinessProbe:
            httpGet: {path: /readyz, port: 9090}
          volumeMounts: [{name: config, mountPath: /config}]
      volumes: [{name: config, configMap: {name: leaderless}}]
---
apiVersion: v1
kind: Service
metadata:
  name: leaderless
spec:
  selector: {app: coordinator}
  ports: [{name: grpc, port: 8080}]
