image:
  # The registry and name under which you have pushed the image. Required.
  repository: ""
  # The default is the chart's version.
  tag: ""
  pullSecrets: []

# The number of nodes. Each is a broker. Move a broker's partitions away before you lower the number.
replicas: 3
# The first nodes are also controllers. This number cannot change after the installation.
controllers: 3

# The default is derived from the namespace and the name of the release. It cannot change after the installation.
clusterId: ""
# Whether a node formats an empty volume. Set it to false once all nodes have started.
formatEmptyVolumes: true

# Settings of all nodes, for example `log.retention.hours: 24`.
config: {}

storage:
  size: 10Gi
  # The default is the cluster's default class.
  className: ""

clusterDomain: cluster.local
resources:
  requests:
    cpu: 100m
    memory: 512Mi
podAnnotations: {}
nodeSelector: {}
tolerations: []
