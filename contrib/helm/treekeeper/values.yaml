# The image that you built from the Containerfile.
image:
  repository: treekeeper
  tag: latest
  pullPolicy: ""
  # Names of image pull Secrets.
  pullSecrets: []

# One replica is the leader, and another takes over if it stops.
replicas: 2

# The machine configuration. The chart overrides `listen`, `tokens`, `hosts` and `allow_plaintext` in [serve].
config: |
  zookeeper = "zookeeper:2181"
  [git]
  url = "https://git.example.com/ops/trees.git"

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

# Additional environment variables for the container, such as HTTPS_PROXY.
env: []

# Host names of the daemon, in addition to those of the Service and the Ingress.
hosts: []

ingress:
  enabled: false
  className: ""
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
