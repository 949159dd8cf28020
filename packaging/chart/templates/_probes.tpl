{{- /* The user's readiness probe, with the default check added unless it has one. */}}
{{- define "pd.readinessProbe" }}
{{- $probe := deepCopy .Values.readinessProbe }}
{{- if or $probe.httpGet $probe.tcpSocket $probe.exec $probe.grpc }}
{{- else if gt (int .Values.replicas) 1 }}
{{- $hasTls := regexMatch "(?m)^[ \\t]*(\\[[ \\t]*tls[ \\t]*\\]|tls[ \\t]*[.=])" .Values.config }}
{{- $hasOwnPort := regexMatch "(?m)^[ \\t]*(\\[[ \\t]*tls[ \\t]*\\].*\\n([ \\t]*([^\\[\\s].*)?\\r?\\n)*[ \\t]*|tls\\.|tls[ \\t]*=.*)(listen[ \\t]*=|acme[ \\t]*=[ \\t]*[^f \\t])" .Values.config }}
{{- $scheme := ternary "HTTPS" "HTTP" (and $hasTls (not $hasOwnPort)) }}
{{- $_ := set $probe "httpGet" (dict "path" "/health?check=rollout" "port" "http" "scheme" $scheme) }}
{{- else }}
{{- $_ := set $probe "tcpSocket" (dict "port" "http") }}
{{- end }}
{{- toYaml $probe }}
{{- end }}
