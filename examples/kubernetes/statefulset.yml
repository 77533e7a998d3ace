apiVersion: v1
kind: ConfigMap
metadata:
  name: peer-ring
data:
  node.yml: |
    cluster: peer-ring
    listen:
      peers: 0.0.0.0:7601
      resp: 0.0.0.0:7401
      http: 0.0.0.0:7501
      # Orders are taken only inside the pod: kubectl exec.
      operate: 127.0.0.1:7701
    tls:
      peers: required
      resp: required
      http: required
      certificate: /secrets/node.pem
      key: /secrets/node.key
      authority: /secrets/authority.pem
    users:
      file: /secrets/users
    discovery:
      kubernetes:
        service: peer-ring
        port: peers
    ring:
      # Three nodes found the cluster; more may join it later.
      bootstrap_expect: 3
    data:
      directory: /data
      durability: interval
      cache_bytes_max: 128MiB
    # Half of the container's memory is for requests, and the rest for the cache, the disk and the keys.
    node:
      threads: 2
    fronts:
      limits:
        memory_bytes_max: 128MiB
    requests:
      inflight_bytes_max: 64MiB
    links:
      queue_bytes_max: 8MiB
      large_queue_bytes_max: 24MiB
    log:
      format: json
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: peer-ring
spec:
  serviceName: peer-ring
  replicas: 3
  # Not one after the other: a node is ready only when the cluster is founded, which takes three.
  podManagementPolicy: Parallel
  # Updates go one pod at a time all the same, and wait until it is ready again. With Parallel they do
  # not look whether other pods are ready, and older releases of Kubernetes do not wait for
  # minReadySeconds: so a pod looks itself before it stops, in preStop.
  updateStrategy:
    type: RollingUpdate
  minReadySeconds: 10
  selector:
    matchLabels:
      app: peer-ring
  template:
    metadata:
      labels:
        app: peer-ring
    spec:
      serviceAccountName: peer-ring
      # Kubernetes would make up variables that begin like ours.
      enableServiceLinks: false
      # More than the wait before the stop, and twice stop.grace_ms and 5 s for the stop itself.
      # A node that leaves first, because the set shrinks, gets ten minutes on top.
      terminationGracePeriodSeconds: 690
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app: peer-ring
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app: peer-ring
      containers:
        - name: peer-ring
          image: peer-ring:latest
          imagePullPolicy: IfNotPresent
          args: [node, --config, /config/node.yml]
          env:
            # The pod's name is its seat: the pod that takes its place takes over its partitions.
            - name: PEER_RING_NODE_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            # Clusters since 1.35 copy the machine's zone to each pod; else it is empty, and nodes
            # count as of one zone.
            - name: PEER_RING_NODE_ZONE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['topology.kubernetes.io/zone']
            - name: POD_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
            # With IPv6, write "[$(POD_IP)]:7601".
            - name: PEER_RING_ADVERTISE
              value: $(POD_IP):7601
            # For preStop, and for commands that are run in the pod.
            - name: PEER_RING_CLIENT_AUTHORITY
              value: /secrets/authority.pem
            - name: PEER_RING_CLIENT_USER
              value: admin
            - name: PEER_RING_CLIENT_PASSWORD_FILE
              value: /secrets/admin.password
          ports:
            - name: peers
              containerPort: 7601
            - name: resp
              containerPort: 7401
            - name: http
              containerPort: 7501
          # Whether the process lives: one that does not is started again.
          livenessProbe:
            httpGet:
              path: /healthz
              port: http
              scheme: HTTPS
            periodSeconds: 10
            timeoutSeconds: 2
            failureThreshold: 6
          # Whether it may be sent requests, and whether an update may go on to the next pod.
          readinessProbe:
            httpGet:
              path: /readyz
              port: http
              scheme: HTTPS
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          # It serves on until every partition keeps a majority without it, and for 5 s in any case,
          # while balancers learn that it goes.
          lifecycle:
            preStop:
              exec:
                command: [peer-ring, wait, --safe-to-stop, --steady, "5", --timeout, "60"]
          resources:
            requests:
              cpu: 250m
              memory: 256Mi
            limits:
              memory: 1Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: config
              mountPath: /config
              readOnly: true
            - name: secrets
              mountPath: /secrets
              readOnly: true
            - name: data
              mountPath: /data
      volumes:
        - name: config
          configMap:
            name: peer-ring
        - name: secrets
          secret:
            secretName: peer-ring
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 4Gi
