# An app with a sidecar, in the namespace of examples/kubernetes. The app finds the store at 127.0.0.1:6379.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: app
spec:
  replicas: 3
  selector:
    matchLabels: {app: app}
  template:
    metadata:
      labels: {app: app}
    spec:
      # Kubernetes would make up variables that begin like ours.
      enableServiceLinks: false
      initContainers:
        # With this restart policy it starts before the app, and stops after it.
        - name: peer-ring
          image: peer-ring:latest
          imagePullPolicy: IfNotPresent
          restartPolicy: Always
          args: [sidecar, --member, "peer-ring:7601", --resp, "6379"]
          env:
            - name: PEER_RING_TLS
              value: >-
                {peers: required, certificate: /secrets/node.pem, key: /secrets/node.key,
                authority: /secrets/authority.pem}
          # The kubelet cannot reach a port on loopback.
          startupProbe:
            exec:
              command: [peer-ring, status]
            periodSeconds: 1
            failureThreshold: 60
          resources:
            requests: {cpu: 50m, memory: 32Mi}
            limits: {memory: 256Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
          volumeMounts: [{name: secrets, mountPath: /secrets, readOnly: true}]
      containers:
        - name: app
          image: redis:7
          command: [redis-cli, -r, "-1", -i, "1", INCR, visits]
      volumes:
        - name: secrets
          secret:
            secretName: peer-ring
            items: [{key: node.pem, path: node.pem}, {key: node.key, path: node.key}, {key: authority.pem, path: authority.pem}]
