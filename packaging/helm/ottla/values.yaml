# docs/kubernetes.md has an example for each section.

# The objects have the name of the release. As a subchart, set one of these. Neither can change after the installation.
# The objects get this name instead.
fullnameOverride: ""
# The objects get the name RELEASE-nameOverride.
nameOverride: ""

image:
  # Required: where you have pushed the image of `make dist`.
  repository: ""
  # Empty: the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

brokers:
  count: 3
  # The ids that `ottla broker drain` has emptied. Only those can be scaled away.
  drained: []
  # Gives each broker the zone of its machine as broker.rack. It needs Kubernetes 1.35, and no rights.
  rackFromZone: false
  storage: {size: 20Gi, className: ""}
  # The page cache counts towards the limit. The process takes a quarter of it.
  resources:
    requests: {cpu: 250m, memory: 1Gi}
    limits: {memory: 4Gi}

# count and dedicated cannot change after the installation.
controllers:
  # 1, 3 or 5. auto: 1 beside fewer than three brokers, otherwise 3.
  count: auto
  # true: pods of their own. false: the first brokers are the controllers.
  dedicated: false
  storage: {size: 5Gi, className: ""}
  resources:
    requests: {cpu: 100m, memory: 256Mi}
    limits: {memory: 2Gi}

# Keys of server.properties for all nodes.
config: {}
# A file of `ottla apply`: topics, acls, quotas, schemas, mirrors. A change of it restarts no pod.
apply: {}

tls:
  # A secret with ca.crt and tls-combined.pem (key and certificate). It turns on TLS everywhere.
  secret: ""
  # kubernetes.io/tls: the secret has tls.crt and tls.key in place of tls-combined.pem.
  secretType: ""
  # A secret with ca.crt, if the one above has none.
  caSecret: ""
  # The subject of that certificate. Whoever has this subject is a super user.
  nodeSubject: CN=ottla-node

auth:
  # A secret with the password of each user under its name. It turns on SCRAM-SHA-512 and ACLs.
  secret: ""
  superUsers: [admin]
  users: []
  clientCertificates:
    # A secret with the ca.crt of the clients' authority. It adds port 9095, where the subject of a certificate is the user.
    caSecret: ""
    # true: clients outside also log in by certificate, and no longer by password.
    external: false

# Single sign-on by OpenID Connect. It needs auth.secret.
sso:
  issuer: ""
  clientId: ""
  # The address of the console in a browser.
  url: ""
  # A secret with cookie-keys and client-secret. The latter is empty for a public client.
  secret: ""
  # A secret with the provider's ca.crt, if no public authority has signed its certificate.
  caSecret: ""
  scopes: [openid, profile, email]
  nameClaim: email
  # The claim for ACLs of Group:NAME.
  groupsClaim: ""
  # For `ottla login`. It adds OAUTHBEARER to the listeners of clients.
  login: {clientId: "", jwksUrl: "", audience: ""}

external:
  # LoadBalancer or NodePort: one service for each broker.
  type: ""
  # The name of each broker for clients outside. With NodePort and no TLS it defaults to the machine's address.
  hosts: []
  # With NodePort, broker N has this port plus N.
  firstNodePort: 30092
  # One more service, which leads to any ready broker. host is its {host}. nodePort 0 is the port below firstNodePort.
  bootstrap: {enabled: false, host: "", nodePort: 0}
  # A secret of the type kubernetes.io/tls with another certificate for clients outside, such as one of a public authority.
  tlsSecret: ""
  sourceRanges: []
  # Local lets the brokers see the addresses of clients. Empty is Kubernetes' default, Cluster.
  externalTrafficPolicy: ""
  # Of each service. {host} stands for the broker's name.
  annotations: {}
  # Allows outside access without auth.secret.
  insecure: false

bucket:
  # s3://bucket/prefix
  url: ""
  region: ""
  endpoint: ""
  # A secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. Empty: the web identity of the service account.
  secret: ""
  backup: false

monitoring:
  # A PodMonitor and a PrometheusRule, for the Prometheus Operator.
  operator: false
  labels: {}
  # With auth: a secret with username=prometheus and a password. The chart creates that user.
  secret: ""
  # A ConfigMap for Grafana's sidecar.
  dashboard: false

# The longest time that a pod delays its stop while the cluster cannot do without it.
stopWaitSeconds: 300
# true: a pod that starts runs no node, so that commands can work on its volume. Running nodes go on.
maintenance: false
# Lets only the nodes reach the ports between nodes.
networkPolicy: true
clusterDomain: cluster.local
serviceAccountAnnotations: {}

pod:
  # required or preferred: whether the pods of a StatefulSet must be on different machines.
  antiAffinity: preferred
  # As in a pod. It adds to antiAffinity.
  affinity: {}
  # As in a pod; without a labelSelector, for the pods of the same StatefulSet. Empty: over the zones, if possible.
  topologySpreadConstraints: []
  labels: {}
  annotations: {}
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  env: []
  volumes: []
  volumeMounts: []
  securityContext:
    runAsNonRoot: true
    runAsUser: 1000
    runAsGroup: 1000
    fsGroup: 1000
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile: {type: RuntimeDefault}
