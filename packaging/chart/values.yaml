image:
  # Where you have pushed the image. Required.
  repository: ""
  # Default: the chart's version of pd.
  tag: ""
  pullSecrets: []

# Lines of pd.toml, without `listen` and `data`.
config: ""

# Name of a Secret whose keys become files in /etc/pd/secrets, for `token_file` and its like.
secret: ""

# More than one needs a shared store in `config`, and the installation's key file as `key` in `secret`.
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
