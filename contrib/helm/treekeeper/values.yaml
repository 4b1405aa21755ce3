# The image that you built from the Containerfile.
image:
  repository: treekeeper
  tag: latest
  pullPolicy: ""
  # Names of Secrets for the registry.
  pullSecrets: []

# One replica leads, and another takes over when it ends.
replicas: 2

# The text of treekeeper.toml. The chart overrides `listen`, `tokens`, `hosts` and `allow_plaintext` of [serve].
config: |
  zookeeper = "zookeeper:2181"
  [git]
  url = "https://git.example.com/ops/trees.git"

# Names of existing Secrets; the chart creates none.
secrets:
  # Key `tokens`: lines from `treekeeper token new`.
  tokens: treekeeper-tokens
  # Key `secret`: the secret of webhooks.
  webhook: ""
  # Keys `id_ed25519` and `known_hosts`, or any other files of ~/.ssh.
  gitSsh: ""
  # Key `credentials`: a line such as https://user:token@git.example.com.
  gitHttps: ""
  # Each is mounted at /run/secrets/extra/NAME, for files that `config` names.
  extra: []

# More variables of the container, such as HTTPS_PROXY.
env: []

# Host names of the daemon, in addition to those of the Service and the Ingress.
hosts: []

ingress:
  enabled: false
  className: ""
  host: treekeeper.example.com
  # "/", or a sub-path such as /treekeeper.
  path: /
  # The Secret with the certificate of `host`.
  tlsSecret: ""
  annotations: {}

resources:
  requests: {cpu: 50m, memory: 64Mi}
  limits: {memory: 512Mi}

podAnnotations: {}
