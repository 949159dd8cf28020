{{- define "pd.container" -}}
image: "{{ required "set image.repository to where you have pushed the image" .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
resources: {{- toYaml .Values.resources | nindent 2 }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
volumeMounts:
  - name: data
    mountPath: /data
  - name: config
    mountPath: /etc/pd/pd.toml
    subPath: pd.toml
  {{- if .Values.secret }}
  - name: secrets
    mountPath: /etc/pd/secrets
    readOnly: true
  {{- end }}
{{- end }}
