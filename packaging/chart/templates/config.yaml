{{- /* New releases get the outage buffer, and the annotation carries that default through their upgrades. */}}
{{- $existing := lookup "v1" "ConfigMap" .Release.Namespace .Release.Name }}
{{- $buffersByDefault := or (not $existing) (dig "metadata" "annotations" "pd-oncall/buffer-by-default" "" $existing) }}
{{- $canBuffer := and (include "pd.hasSharedStore" .) (not (include "pd.replacesDataVolume" .)) }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "pd.labels" . | nindent 4 }}
  {{- if $buffersByDefault }}
  annotations:
    pd-oncall/buffer-by-default: "true"
  {{- end }}
data:
  pd.toml: |
    listen = "0.0.0.0:7433"
    data = "/data/pd"
    {{- if and $buffersByDefault $canBuffer (not (include "pd.configuresBuffer" .)) }}
    buffer.enabled = true
    {{- end }}
    {{- .Values.config | nindent 4 }}
