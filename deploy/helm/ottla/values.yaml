# Before you lower this, decommission the nodes with the highest ids.
replicas: 3

image:
  # No registry has the image: build it with `make dist` or deploy/Dockerfile, and push it to yours.
  repository: ottla
  tag: "" # the chart's appVersion if empty
  pullPolicy: IfNotPresent
  pullSecrets: []

# Broker settings with Kafka's names, such as log.retention.hours: 24. They override the chart's own, except for the
# listeners' addresses. A change restarts the pods one at a time.
config: {}

storage:
  size: 20Gi # an upgrade that changes it stops, and prints the commands that grow the volumes
  className: "" # the cluster's default if empty; it cannot change after the install

# The bucket of tiered topics. All values need url.
objectStore:
  url: "" # s3://BUCKET/PREFIX, or file:///DIR for a volume in extraVolumes that all pods share
  endpoint: "" # Amazon S3 if empty
  region: ""
  # static (if empty): the keys in the secret below. instance: the role of the service account or of the Kubernetes
  # node. environment: the AWS_* variables in extraEnv.
  credentials: ""
  secret: "" # a secret with the keys `accessKey` and `secretKey`

serviceAccount:
  name: "" # an existing service account for the pods
  annotations: {} # or those of one that the chart creates, such as eks.amazonaws.com/role-arn

# Runs a job in place of the nodes, which restores a lost cluster from objectStore into the volume of pod 0.
restore:
  enabled: false
  flags: [] # of `ottla cluster restore`, such as --dry-run

resources:
  requests: {cpu: 250m, memory: 512Mi}
  limits: {memory: 2Gi} # includes the page cache

# A secret whose key `secret` has the secret that the nodes share. If empty, the chart generates one and keeps it
# across upgrades. Tools that only render the chart, such as Argo CD, cannot keep it and need this value.
clusterSecret: ""

tls:
  # A secret with tls.crt, tls.key and ca.crt, as cert-manager writes it. It turns on TLS for all listeners. The
  # certificate needs the names that `helm install` prints, and the usages server auth and client auth.
  secret: ""

sasl:
  # A secret whose key `password` has the administrator's first password. It turns on SCRAM logins and ACLs.
  secret: ""
  admin: admin

# A listener for clients outside Kubernetes, with one service for each node.
external:
  enabled: false
  type: NodePort # or LoadBalancer
  firstNodePort: 31090 # of node 0; the other nodes get the next ports
  # The host that clients are told for each node, in the order of the ids. With NodePort the default is the address of
  # the pod's Kubernetes node. LoadBalancer needs the list: point each name at its service.
  hosts: []
  annotations: {}
  allowAnonymous: false # permits this listener without SASL

console:
  # auto: on if there is TLS or SASL. "on": also without either, and then without a login. Or "off".
  # With TLS or SASL it always asks for a login, which needs sasl.secret.
  mode: auto
  readOnly: false
  hosts: [] # names under which browsers reach it, other than localhost

clusterDomain: cluster.local
podAnnotations: {}
podLabels: {}
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
nodeSelector: {}
tolerations: []
priorityClassName: ""
# If empty, pods prefer different Kubernetes nodes.
affinity: {}
topologySpreadConstraints: []
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
