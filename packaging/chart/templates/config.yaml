apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "pd.labels" . | nindent 4 }}
data:
  pd.toml: |
    listen = "0.0.0.0:7433"
    data = "/data/pd"
    {{- .Values.config | nindent 4 }}
