image: {pullSecrets: [{name: registry}]}
brokers: {storage: {className: fast}}
pod:
  antiAffinity: required
  annotations: {team: shop}
  nodeSelector: {disk: fast}
  tolerations: [{key: kafka, operator: Exists}]
  env: [{name: KAFKA_NUM_PARTITIONS, value: "3"}]
  volumes: [{name: more, emptyDir: {}}]
  volumeMounts: [{name: more, mountPath: /more}]
