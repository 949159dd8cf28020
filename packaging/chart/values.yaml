image:
  # The repository that you pushed the image to. Required.
  repository: ""
  # Defaults to the chart's appVersion.
  tag: ""
  pullSecrets: []

# Contents of pd.toml. Omit `listen` and `data`, which the chart sets. For a new release on PostgreSQL or Cassandra,
# the chart also enables the outage buffer, unless you include a [buffer] section.
config: ""

# Name of a Secret whose keys are mounted as files in /etc/pd/secrets, for `token_file` and similar settings.
# With PostgreSQL or Cassandra, it must also contain the installation's key file as `key`.
secret: ""

# Running more than one replica requires `secret`, and PostgreSQL or Cassandra in `config`.
# PostgreSQL tables are created automatically. For Cassandra, run `pd store init` first.
replicas: 1

# Defaults to the existing StatefulSet's policy, which cannot be changed, or to Parallel for a new one.
podManagementPolicy: ""

# Every replica gets a persistent volume. With the outage buffer, it can hold accepted events that exist nowhere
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

# The liveness probe checks only the port, because a restart does not fix a database outage.
startupProbe: {}
livenessProbe:
  tcpSocket:
    port: http
  failureThreshold: 6
# Unless you add a check, several replicas use /health?check=rollout, and a single replica checks its port.
readinessProbe:
  timeoutSeconds: 5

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
