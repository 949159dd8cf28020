{{- /* Each of these conditions renders as "true" or as nothing. */}}
{{- define "pd.hasSharedStore" }}
{{- if regexMatch "(?m)^[^#]*(postgres|postgresql|cassandra)://" .Values.config }}true{{ end }}
{{- end }}

{{- define "pd.configuresBuffer" }}
{{- if regexMatch "(?m)^[ \\t]*(\\[[ \\t]*buffer[ \\t]*\\]|buffer[ \\t]*[.=])" .Values.config }}true{{ end }}
{{- end }}

{{- define "pd.replacesDataVolume" }}
{{- range .Values.extraVolumeMounts }}
{{- if hasPrefix "/data/" (printf "%s/" (clean .mountPath)) }}true{{ end }}
{{- end }}
{{- end }}
