{{- $shared := regexMatch "(?m)^[^#]*(postgres|postgresql|cassandra)://" .Values.config }}
{{- if and (gt (int .Values.replicas) 1) (not (and $shared .Values.secret)) }}
{{- fail "stores in files belong to one process: for more replicas, name a database in config, and a secret with the key" }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "pd.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ .Release.Name }}
  selector:
    matchLabels: {{- include "pd.labels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "pd.labels" . | nindent 8 }}
      annotations:
        checksum/config: {{ .Values.config | sha256sum }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 100
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets: {{- toYaml . | nindent 8 }}
      {{- end }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        # Otherwise each start would let the group read the key.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      {{- if gt (int .Values.replicas) 1 }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{- include "pd.labels" . | nindent 18 }}
      initContainers:
        - name: init
          args: [store, init, --key-file, /etc/pd/secrets/key]
          {{- include "pd.container" . | nindent 10 }}
      {{- end }}
      containers:
        - name: pd
          {{- include "pd.container" . | nindent 10 }}
          ports:
            - name: http
              containerPort: 7433
          # Not /health: while a full disk refuses events, people must still be able to acknowledge.
          readinessProbe:
            tcpSocket:
              port: http
      volumes:
        - name: config
          configMap:
            name: {{ .Release.Name }}
        {{- if .Values.secret }}
        - name: secrets
          secret:
            secretName: {{ .Values.secret }}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}
