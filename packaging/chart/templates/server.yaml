{{- $shared := include "pd.hasSharedStore" . }}
{{- if and (gt (int .Values.replicas) 1) (not (and $shared .Values.secret)) }}
{{- fail "SQLite supports only one replica: to run more, configure PostgreSQL or Cassandra in `config` and set `secret` to a Secret that contains the key file" }}
{{- end }}
{{- if and (include "pd.configuresBuffer" .) (include "pd.replacesDataVolume" .) }}
{{- fail "the outage buffer must be on the chart's persistent volume: remove the mount in /data from `extraVolumeMounts`" }}
{{- end }}
{{- $existing := lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "pd.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicas }}
  {{- /* Kubernetes rejects a change to this field, so an existing StatefulSet keeps its policy. */}}
  podManagementPolicy: {{ .Values.podManagementPolicy | default (dig "spec" "podManagementPolicy" "Parallel" $existing) }}
  serviceName: {{ .Release.Name }}
  selector:
    matchLabels: {{- include "pd.labels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "pd.labels" . | nindent 8 }}
      annotations:
        checksum/config: {{ .Values.config | sha256sum }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 110
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets: {{- toYaml . | nindent 8 }}
      {{- end }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        # Otherwise, every start would make the key file group-readable.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      {{- range $key := list "nodeSelector" "tolerations" "topologySpreadConstraints" "priorityClassName" "affinity" }}
      {{- with index $.Values $key }}
      {{ $key }}: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- end }}
      {{- if and (gt (int .Values.replicas) 1) (not .Values.affinity) }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{- include "pd.labels" . | nindent 18 }}
      {{- end }}
      containers:
        - name: pd
          image: "{{ required "set image.repository to the repository that you pushed the image to" .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
          {{- if $shared }}
          args: [serve, --init{{ if .Values.secret }}, --key-file, /etc/pd/secrets/key{{ end }}]
          {{- end }}
          env:
            # Changes with each rollout, but not when a pod restarts.
            - name: PD_REVISION
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['controller-revision-hash']
            {{- with .Values.env }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- if kindIs "map" .Values.readinessProbe }}
          readinessProbe: {{- include "pd.readinessProbe" . | nindent 12 }}
          {{- end }}
          {{- if and (gt (int .Values.replicas) 1) (semverCompare ">=1.30-0" .Capabilities.KubeVersion.Version) }}
          lifecycle:
            # Keep serving until the load balancers have removed this pod.
            preStop:
              sleep:
                seconds: 10
          {{- end }}
          {{- range $key := list "envFrom" "resources" "startupProbe" "livenessProbe" }}
          {{- with index $.Values $key }}
          {{ $key }}: {{- toYaml . | nindent 12 }}
          {{- end }}
          {{- end }}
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
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - name: http
              containerPort: 7433
      volumes:
        - name: config
          configMap:
            name: {{ .Release.Name }}
        {{- if .Values.secret }}
        - name: secrets
          secret:
            secretName: {{ .Values.secret }}
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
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
