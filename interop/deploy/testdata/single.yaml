brokers: {count: 1}
external: {type: NodePort, insecure: true}
config: {log.retention.ms: 1209600000, ottla.http.insecure: true}
