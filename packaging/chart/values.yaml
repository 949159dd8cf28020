image:
  # Where you have pushed the image. Required.
  repository: ""
  # Default: the chart's version of pd.
  tag: ""
  pullSecrets: []

# Lines of pd.toml, without `listen` and `data`.
config: ""

# Name of a Secret whose keys become files in /etc/pd/secrets, for `token_file` and similar settings.
# With PostgreSQL or Cassandra, it must also hold the installation's key file as `key`.
secret: ""

# More than one needs `secret`, and PostgreSQL or Cassandra in `config`.
# The servers create their PostgreSQL tables. For Cassandra, run `pd store init` first.
replicas: 1

storage:
  size: 10Gi
  # Default: that of the cluster.
  className: ""

service:
  type: ClusterIP
  port: 7433

resources:
  requests:
    cpu: 100m
    memory: 128Mi

# The probes do not use /health. A restart does not fix a database outage, and users must still be able to
# acknowledge while a full disk rejects events.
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
# Default: each replica runs on a different node.
affinity: {}
