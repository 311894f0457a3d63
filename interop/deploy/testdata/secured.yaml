controllers: {dedicated: true}
tls: {secret: tls}
auth: {secret: users, users: [shop]}
external:
  type: LoadBalancer
  hosts: [k0.example.com, k1.example.com, k2.example.com]
  sourceRanges: [192.0.2.0/24]
  annotations: {external-dns.alpha.kubernetes.io/hostname: "{host}"}
bucket: {url: s3://ottla/chart, region: test-1, secret: bucket, backup: true}
monitoring: {operator: true, dashboard: true, secret: prometheus, labels: {release: prometheus}}
apply:
  topics: [{name: applied, configs: {retention.ms: 1209600000}}]
