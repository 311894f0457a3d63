# What TestProduction adds to the values of the manual.
controllers: {dedicated: true}
sso: {caSecret: public-ca}
external: {tlsSecret: kafka-example-com}
bucket: {url: s3://ottla/chart, region: test-1}
config: {ottla.http.hosts: kafka.example.com, ottla.http.trusted.proxies: 10.200.0.1}
apply:
  acls:
    - {principal: CN=billing, topic: java, allow: [read]}
    - {principal: "Group:red", topic: orders, allow: [all]}
  quotas: [{user: admin, limits: {producer_byte_rate: 1000000, consumer_byte_rate: 1000000}}]
