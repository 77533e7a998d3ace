{{- if lt (int .Values.replicas) 3 }}
{{- fail "replicas: with fewer than 3, no node is ever safe to stop" }}
{{- end }}
{{- $ring := .Values.config.ring | default dict }}
{{- if lt (int .Values.replicas) (int (required "config.ring.bootstrap_expect is required" $ring.bootstrap_expect)) }}
{{- fail "replicas: the cluster needs config.ring.bootstrap_expect nodes to be founded" }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name | quote }}
spec:
  serviceName: {{ .Release.Name | quote }}
  replicas: {{ .Values.replicas }}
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
      app: {{ .Release.Name | quote }}
  template:
    metadata:
      labels:
        app: {{ .Release.Name | quote }}
      annotations:
        # Another configuration restarts the pods, one at a time.
        checksum/config: {{ include "peer-ring.config" . | sha256sum | quote }}
        {{- range $name, $value := .Values.podAnnotations }}
        {{ $name }}: {{ $value | quote }}
        {{- end }}
    spec:
      imagePullSecrets: {{ toJson (.Values.imagePullSecrets | default list) }}
      nodeSelector: {{ toJson (.Values.nodeSelector | default dict) }}
      tolerations: {{ toJson (.Values.tolerations | default list) }}
      serviceAccountName: {{ .Release.Name | quote }}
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
              app: {{ .Release.Name | quote }}
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app: {{ .Release.Name | quote }}
      containers:
        - name: peer-ring
          image: {{ .Values.image | quote }}
          imagePullPolicy: {{ .Values.imagePullPolicy }}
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
            {{- if .Values.secret }}
            # For preStop, and for commands that are run in the pod.
            - name: PEER_RING_CLIENT_AUTHORITY
              value: /secrets/authority.pem
            - name: PEER_RING_CLIENT_USER
              value: admin
            - name: PEER_RING_CLIENT_PASSWORD_FILE
              value: /secrets/admin.password
            {{- end }}
          ports:
            - name: peers
              containerPort: 7601
            - name: resp
              containerPort: 7401
            - name: http
              containerPort: 7501
            {{- if .Values.rules }}
            - name: grpc
              containerPort: 7801
            {{- end }}
          # Whether the process lives: one that does not is started again.
          livenessProbe:
            httpGet:
              path: /healthz
              port: http
              scheme: {{ if .Values.secret }}HTTPS{{ else }}HTTP{{ end }}
            periodSeconds: 10
            timeoutSeconds: 2
            failureThreshold: 6
          # Whether it may be sent requests, and whether an update may go on to the next pod.
          readinessProbe:
            httpGet:
              path: /readyz
              port: http
              scheme: {{ if .Values.secret }}HTTPS{{ else }}HTTP{{ end }}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          # It serves on until every partition keeps a majority without it, and for 5 s in any case,
          # while balancers learn that it goes.
          lifecycle:
            preStop:
              exec:
                command: [peer-ring, wait, --safe-to-stop, --steady, "5", --timeout, "60"]
          resources: {{ toJson .Values.resources }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: config
              mountPath: /config
              readOnly: true
            {{- if .Values.secret }}
            - name: secrets
              mountPath: /secrets
              readOnly: true
            {{- end }}
            - name: data
              mountPath: /data
      volumes:
        - name: config
          configMap:
            name: {{ .Release.Name | quote }}
        {{- with .Values.secret }}
        - name: secrets
          secret:
            secretName: {{ . | quote }}
        {{- end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        {{- with .Values.storage.className }}
        storageClassName: {{ . | quote }}
        {{- end }}
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: {{ .Values.storage.size }}
