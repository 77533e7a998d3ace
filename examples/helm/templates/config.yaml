apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name | quote }}
data:
  node.yml: |
    {{- include "peer-ring.config" . | nindent 4 }}
  {{- with .Values.rules }}
  rules.yml: |
    {{- range . }}
    ---
    {{- toPrettyJson . | nindent 4 }}
    {{- end }}
  {{- end }}
