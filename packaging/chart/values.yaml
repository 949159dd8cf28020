image:
  # The repository that you pushed the image to. Required.
  repository: ""
  # Defaults to the chart's appVersion.
  tag: ""
  pullSecrets: []

# Contents of pd.toml. Omit `listen` and `data`, which the chart sets.
config: ""

# Name of a Secret whose keys are mounted as files in /etc/pd/secrets, for `token_file` and similar settings.
# With PostgreSQL or Cassandra, it must also contain the installation's key file as `key`.
secret: ""

# Running more than one replica requires `secret`, and PostgreSQL or Cassandra in `config`.
# PostgreSQL tables are created automatically. For Cassandra, run `pd store init` first.
replicas: 1

# Every replica gets a persistent volume. With `[buffer] enabled = true`, it can hold accepted events that exist nowhere
# else: choose a storage class that outlives the node, and check `pd status` before you scale down.
storage:
  size: 10Gi
  # Defaults to the cluster's default storage class.
  className: ""

service:
  type: ClusterIP
  port: 7433

resources:
  requests:
    cpu: 100m
    memory: 128Mi

# The probes do not use /health. A restart does not fix a database outage, and users must still be able to
# acknowledge incidents while events are being rejected because the disk is full.
startupProbe: {}
livenessProbe:
  tcpSocket:
    port: http
  failureThreshold: 6
readinessProbe:
  tcpSocket:
    port: http

env: []
envFrom: []
extraVolumes: []
extraVolumeMounts: []
podAnnotations: {}
nodeSelector: {}
tolerations: []
topologySpreadConstraints: []
priorityClassName: ""
# By default, each replica runs on a different node.
affinity: {}
