apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name | quote }}
data:
  node.yml: |
    {{- include "peer-ring.config" . | nindent 4 }}
