# The headless service in which nodes find each other.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name | quote }}
spec:
  clusterIP: None
  # Nodes must find each other before they are ready.
  publishNotReadyAddresses: true
  selector:
    app: {{ .Release.Name | quote }}
  ports:
    - name: peers
      port: 7601
---
# What clients talk to: any node that is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-clients
spec:
  selector:
    app: {{ .Release.Name | quote }}
  ports:
    - name: resp
      port: 7401
    - name: http
      port: 7501
    {{- if .Values.rules }}
    - name: grpc
      port: 7801
    {{- end }}
---
# Drains of machines take one node at a time, and only while the others are ready.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name | quote }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app: {{ .Release.Name | quote }}
