# docs/operations/kubernetes.md explains how to install and operate this chart.

# The prefix of all object names. The default is derived from the release name.
fullnameOverride: ""
# Labels for the chart's objects and pods. They cannot replace the chart's own labels.
commonLabels: {}
# The DNS domain of the Kubernetes cluster, for the names in generated certificates.
clusterDomain: cluster.local

# No image is published. "make image" writes one that you can load or push.
image:
  repository: localhost/leased
  tag: "" # default: the chart's appVersion. Quote a tag such as 1.0 or 007, which YAML changes.
  digest: "" # sha256:...; replaces the tag
  pullPolicy: IfNotPresent
  pullSecrets: [] # Secrets: [NAME] or [{name: NAME}]

# The number of nodes: 3 or 5.
replicas: 3

# How strictly the nodes are spread: required or preferred.
spread:
  hosts: required
  zones: preferred

# podSecurityContext changes these defaults for all pods, and null removes a field. On OpenShift,
# the three IDs are omitted: see global.compatibility.openshift.adaptSecurityContext in the manual.
#   runAsNonRoot: true
#   runAsUser: 65532
#   runAsGroup: 65532
#   fsGroup: 65532
#   fsGroupChangePolicy: OnRootMismatch
#   seccompProfile: {type: RuntimeDefault}

# node, setup, agent, gateway and backup also accept nodeSelector, affinity, tolerations,
# priorityClassName, serviceAccountName, podLabels, podAnnotations, extraEnv, extraVolumes and
# extraVolumeMounts. node.affinity adds to the rule of spread.hosts.
node:
  # Keeps the cluster version, so that a new image can be rolled back. Set it only for an upgrade:
  # a new cluster would stay at version 1, where the setup Job fails.
  holdUpgrade: false
  # An upgrade alone cannot change these. The manual has the steps to enlarge the volumes.
  storage:
    size: 5Gi
    className: ""
  # The memory request and the volume are estimates for 100,000 users of one limit. A quarter of the
  # memory limit, up to 1GiB, is the default --account-memory: if you raise that flag in extraArgs,
  # raise the limit too. See docs/operations/deployment.md#sizing.
  resources:
    requests: {cpu: 500m, memory: 1Gi}
    limits: {memory: 4Gi}
  extraArgs: []

# Lets pods serve callers without authentication. tls.enabled=false needs it, and so does a gateway
# with "authentication: none". It disables no authentication that is configured.
insecure: false

tls:
  enabled: true
  # A Secret with the nodes' ca.crt, tls.crt and tls.key. Without it, the chart generates a CA.
  # Argo CD and "helm template" need it, and access.existingSecret.
  existingSecret: ""
  # The lifetime of generated certificates. The CA is valid for ten years.
  validDays: 1825

access:
  enabled: true
  # A Secret with one key for each token: admin, the enabled ones of agent, gateway and backup, and
  # the names in "tokens". Without it, the chart generates them.
  existingSecret: ""
  # Further clients, as in an access file: [{name: web, lease: [api]}]
  clients: []
  # The names of those clients that get a token in the Secret: [web]. Removing one revokes its token.
  tokens: []
  # Removes the clients that these values do not list.
  prune: false

budgets:
  # As in a budget file: [{name: api, limits: [{metric: requests, amount: 100, per: 1m}]}]
  definitions: []
  # Instead: a ConfigMap with the key budgets.yaml, and the CSV files that it names.
  existingConfigMap: ""
  # Removes the budgets, limits and plans that the file omits. Other sources' key settings stay.
  prune: false

# The Job that applies members, permissions and budgets. The chart test uses these settings too.
setup:
  resources:
    requests: {cpu: 50m, memory: 64Mi}
    limits: {memory: 2Gi}

agent:
  enabled: false
  replicas: 2
  # As in an access file. Inline limits and Envoy rules also need "change".
  permissions:
    lease: ["*"]
  # TLS for callers. It applies only with tls.enabled.
  tls:
    enabled: true
    existingSecret: "" # with tls.crt and tls.key
  service:
    type: ClusterIP
    annotations: {}
    # Slots and in-memory reservations must return to the agent that issued them.
    sessionAffinity: ClientIP
  resources:
    requests: {cpu: 250m, memory: 128Mi}
    limits: {memory: 512Mi}
  extraArgs: []

gateway:
  enabled: false
  replicas: 2
  # The gateway's configuration file. The chart sets the addresses and TLS.
  config: {}
  # Secrets with provider keys. Each key is a file that "key_file" can name.
  keySecrets: []
  # Further files that the configuration names, such as prices: {prices.yaml: TEXT}
  files: {}
  # Added to the permissions that the chart derives from the configuration.
  permissions: {}
  # How long open requests may take when a pod stops.
  stopTimeoutSeconds: 600
  # An existing ReadWriteMany claim for the spend journals, so that they outlive their pods.
  journalClaim: ""
  tls:
    enabled: true
    existingSecret: ""
  service:
    type: ClusterIP
    annotations: {}
    sessionAffinity: None
  resources:
    requests: {cpu: 250m, memory: 256Mi}
    limits: {memory: 2Gi}
  extraArgs: []

backup:
  enabled: true
  interval: 1h
  keep: 48
  storage:
    size: 10Gi
    className: ""
  existingClaim: ""
  # A file on the backup volume to restore into an empty cluster. Backups pause while it is set.
  restoreFile: ""
  # Backups are streamed, so the memory does not depend on the number of accounts.
  resources:
    requests: {cpu: 50m, memory: 128Mi}
    limits: {memory: 512Mi}
  extraArgs: []

podDisruptionBudget:
  enabled: true

# Only nodes may reach the Raft and gossip ports. The lists have NetworkPolicy peers, and an empty
# list allows every source.
networkPolicy:
  enabled: true
  clients: [] # for the API, the agent and the gateway
  monitoring: [] # for metrics and the web UI

monitoring:
  # These two need the Prometheus Operator.
  podMonitor:
    enabled: false
    interval: 15s
    labels: {}
  rules:
    enabled: false
    labels: {}
  # A ConfigMap for Grafana's dashboard sidecar.
  dashboard:
    enabled: false
    labels: {grafana_dashboard: "1"}
