# docs/operations/install/helm.md explains how to install and operate this chart.

# The name of the objects, instead of one that is derived from the release name. Do not change it after installation.
fullnameOverride: ''

image:
  # Required: the repository to which you pushed the image, such as registry.example/holdfast.
  repository: ''
  # The default is the chart's appVersion.
  tag: ''
  pullPolicy: IfNotPresent
  # Names of secrets with credentials for the registry.
  pullSecrets: []

# 3 members tolerate one failure, and 5 tolerate two.
members: 3
# Set this once the cluster is running, so that empty volumes never bootstrap a second cluster.
join: false
# The pods that should lead while they are fit, such as [holdfast-0]. Choose those in the zone of your applications.
preferredLeaders: []

tls:
  # generated: Helm creates two CAs and their certificates at installation, valid for ten years.
  # cert-manager: cert-manager issues and renews them.
  # existing: you provide the two secrets below.
  source: generated
  # Additional DNS names in the certificate of the client port. With generated, a change needs a rotation.
  extraHosts: []
  # With generated: the generation of CAs and certificates in use, and during a rotation the other one to trust.
  # See docs/reference/kubernetes.md.
  generation: 1
  alsoTrust: 0
  # With cert-manager: the issuer for the client port, such as {kind: ClusterIssuer, name: internal}. It must provide
  # ca.crt. The default is a CA of this release. The peer port always has a CA of its own.
  issuerRef: {}
  # With existing: secrets that contain tls.crt, tls.key and ca.crt.
  webSecret: holdfast-web
  membersSecret: holdfast-members

access:
  # Whether the cluster takes over the identities, which you then manage with `holdfast identity`. It cannot be undone.
  # The default is true for a new installation that sets neither file nor existingSecret.
  replicated: null
  # The text of an access file (--set-file access.file=access.json). The chart adds the identities helm-admin,
  # helm-prometheus and helm-backup as needed.
  file: ''
  # Files to put beside the access file, by name, such as the public keys of a JWT issuer.
  extraFiles: {}
  # A secret that contains access.json, instead of the values above. The chart then generates no keys. With
  # replicated identities, changing the identities in this secret has no effect.
  existingSecret: ''

redis:
  # Serves the Redis protocol on port 7300, and Sentinel on port 7400.
  enabled: false

# These need the Prometheus Operator.
monitoring:
  podMonitor: false
  rules: false
  # Labels by which your Prometheus selects the two objects.
  labels: {}
  # A secret whose entry `key` has a `read` permission. Required with access.existingSecret.
  keySecret: ''

backup:
  enabled: false
  # Required: an existing PersistentVolumeClaim for the backups.
  claim: ''
  schedule: '17 * * * *'
  # The number of backups to keep, at least 1. Older ones are deleted only after a backup has succeeded.
  keep: 48
  # A secret whose entry `key` has the `administer` permission. Required with access.existingSecret.
  keySecret: ''
  podAnnotations: {}

# For recovery: runs the pods with their volumes, but without the nodes.
maintenance: false
# For recovery: bootstraps a new cluster, in quarantine, from /var/lib/holdfast/restore.backup on each volume.
restore: false

# Kubernetes does not allow a change of these after installation.
storage:
  size: 4Gi
  # The default is the cluster's default storage class.
  className: ''

# No CPU limit, because a throttled leader misses its heartbeats. To remove a request or the limit, set it to null.
resources:
  requests: { cpu: 500m, memory: 1Gi }
  limits: { memory: 1Gi }

# How long a pod that must not stop yet keeps running before Kubernetes kills it.
terminationGracePeriodSeconds: 86400
# Requires a separate machine for each member. Disable it only for a trial.
separateMachines: true
nodeSelector: {}
tolerations: []
priorityClassName: ''
podAnnotations: {}
# Overrides fields of the pods' security context. fsGroup is 1000, except on OpenShift, which assigns it.
podSecurityContext: {}
# Whether Istio and Linkerd may inject their sidecars.
allowSidecars: false

# Set this if pods have only IPv6 addresses.
ipv6: false
clusterDomain: cluster.local
# Additional addresses of the console, such as that of an ingress.
allowOrigins: []
# Additional environment variables of the nodes, by name: see docs/reference/configuration.md. They override the chart's.
env: {}
