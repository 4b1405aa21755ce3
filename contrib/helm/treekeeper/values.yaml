# The image that you built from the Containerfile.
image:
  repository: treekeeper
  tag: latest
  # A digest such as sha256:0123..., which is used instead of the tag.
  digest: ""
  pullPolicy: ""
  # Names of image pull Secrets.
  pullSecrets: []

# One replica is the leader, and another takes over if it stops.
replicas: 2

# Keeps the state directory in a volume for each replica. The pods then belong to a StatefulSet.
persistence:
  enabled: false
  size: 1Gi
  # Empty: the cluster's default class.
  storageClass: ""

# The machine configuration. The chart overrides `listen`, `tokens`, `hosts` and `allow_plaintext` in [serve].
config: |
  zookeeper = "zookeeper:2181"
  [git]
  url = "https://git.example.com/ops/trees.git"

# The sections [solr], [[stage]] and [clusters.NAME] of the machine configuration, with the same keys. They are appended
# to `config`, which holds the defaults of all clusters.
solr: {}
stages: []
clusters: {}

# Names of existing Secrets; the chart does not create any.
secrets:
  # Key `tokens`: lines from `treekeeper token new`.
  tokens: treekeeper-tokens
  # Key `secret`: the webhook secret.
  webhook: ""
  # Keys `id_ed25519` and `known_hosts`, or any other files for ~/.ssh.
  gitSsh: ""
  # Key `credentials`: a line such as https://user:token@git.example.com.
  gitHttps: ""
  # Additional Secrets for files that `config` refers to. Each is mounted at /run/secrets/extra/NAME.
  extra: []

# Additional environment variables for the container, such as HTTPS_PROXY. They replace those that the chart sets.
env: []
# ConfigMaps and Secrets whose keys become environment variables.
envFrom: []

# Additional volumes of the pod, and their mounts. A `secret` or `projected` volume gets the mode 0440 by default.
extraVolumes: []
extraVolumeMounts: []

# Host names of the daemon, in addition to those of the Service and the Ingress.
hosts: []

ingress:
  enabled: false
  className: ""
  # A host name, or a wildcard such as "*.example.com".
  host: treekeeper.example.com
  # "/", or a sub-path such as /treekeeper.
  path: /
  # The Secret with the TLS certificate for `host`.
  tlsSecret: ""
  annotations: {}

resources:
  requests: {cpu: 50m, memory: 64Mi}
  limits: {memory: 512Mi}

podAnnotations: {}
podLabels: {}

# On OpenShift, set runAsUser, runAsGroup and fsGroup to null, so that the cluster assigns them.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  # The pod reads mounted Secrets through this group.
  fsGroup: 65532
  seccompProfile: {type: RuntimeDefault}

# These fields are copied to the pod.
nodeSelector: {}
tolerations: []
affinity: {}
topologySpreadConstraints: []
priorityClassName: ""

podDisruptionBudget:
  enabled: false
  # Set one of `minAvailable` and `maxUnavailable`, to a number or a percentage. With neither, `maxUnavailable` is 1.
  minAvailable: ""
  maxUnavailable: ""

# treekeeper does not use the Kubernetes API. An account can give sops a cloud identity, for example.
serviceAccount:
  create: false
  # The account to create or to use. Empty: the name of the Deployment with `create`, or else the namespace's default.
  name: ""
  annotations: {}
  # Mounts the account's API token in the pod.
  automountToken: false

# Requires the Prometheus operator.
serviceMonitor:
  enabled: false
  # The labels by which your Prometheus selects ServiceMonitors.
  labels: {}
  # Empty: the interval of Prometheus.
  interval: ""
  # The Secret whose key `token` holds a viewer's token. Set it to "" if `config` has `metrics = "open"` in [serve].
  tokenSecret: treekeeper-metrics
