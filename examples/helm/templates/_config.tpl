{{- define "peer-ring.own" -}}
cluster: {{ .Release.Name | quote }}
listen:
  peers: "0.0.0.0:7601"
  resp: "0.0.0.0:7401"
  http: "0.0.0.0:7501"
  operate: "127.0.0.1:7701"
{{- if .Values.rules }}
  grpc: "0.0.0.0:7801"
limiter: {rules: /config/rules.yml}
{{- end }}
discovery:
  kubernetes: {service: {{ .Release.Name | quote }}, port: peers}
data: {directory: /data}
{{- if .Values.secret }}
tls:
  peers: required
  resp: required
  http: required
  certificate: /secrets/node.pem
  key: /secrets/node.key
  authority: /secrets/authority.pem
users: {file: /secrets/users}
{{- end }}
{{- end }}

{{- /* As JSON, because toYaml would write a large number with an exponent. */ -}}
{{- define "peer-ring.config" -}}
{{- mergeOverwrite (omit (deepCopy .Values.config) "discovery") (include "peer-ring.own" . | fromYaml) | toPrettyJson }}
{{- end }}
