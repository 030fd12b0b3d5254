# The image that deploy/Dockerfile builds.
image: murmur
# For a private registry: [{ name: SECRET }].
imagePullSecrets: []

# Required: a Secret with the keys `keyring`, `tokens` and `token`. The pods use `token` themselves; it must be listed
# in `tokens` with the roles rows and operate. See docs/kubernetes.md.
secret: ''

# Required: a Secret of type kubernetes.io/tls that includes ca.crt, for the API's HTTPS. The certificate must be valid
# for the name RELEASE-api. With false, the API serves plain HTTP, so API tokens and rows can be read on the network.
tls: ''

# Set to true if the pods are IPv6-only or dual-stack.
ipv6: false

# One StatefulSet for each rack. A rack is a group of nodes that may fail together, such as a zone.
# Racks avoid each other's hosts and zones. A rack without a nodeSelector prefers to keep its pods on one host.
# With fewer than three racks, all pods avoid each other instead.
racks:
  - { name: r1, replicas: 2, nodeSelector: {} }
  - { name: r2, replicas: 2, nodeSelector: {} }
  - { name: r3, replicas: 1, nodeSelector: {} }
# Tolerations of all pods, including those of the Jobs.
tolerations: []
# Annotations of the agent pods.
podAnnotations: {}

# Settings of all agents; see docs/settings.md.
settings:
  cluster: murmur
  kv: true

# The volume of each pod. An empty class selects the default StorageClass. `whenScaled: Delete` deletes the
# volume of each pod that is scaled down, so `kubectl scale --replicas=0` would delete all data.
# To change the size of existing volumes, see docs/kubernetes.md.
storage:
  size: 10Gi
  class: ''
  retention: { whenScaled: Retain, whenDeleted: Retain }
# The memory request equals the limit. The kubelet first evicts pods that exceed their request, and it counts active file pages,
# such as LevelDB's tables, which can fill the limit.
# A lower memory limit also lowers the request.
# Node uses half of the memory limit for its heap; see Sizing in docs/production.md.
resources:
  requests: { cpu: 50m, memory: 1Gi }
  limits: { memory: 1Gi }

# Timeout in seconds for a terminating pod to wait until it can stop without breaking a quorum.
stopTimeout: 600

# Upgrade one rack at a time. The chart then creates Roles that let its Jobs patch its StatefulSets.
# If false, all racks start upgrading at once, and only the wait set by `stopTimeout` keeps pods from stopping together.
# The Job then cannot check the new StatefulSets before the upgrade either.
inTurn: true
