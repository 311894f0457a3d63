# The usual names: a meter becomes a counter that ends in _total, and the keys behind the name become labels.
lowercaseOutputName: true
includeObjectNames:
  - kafka.cluster:*
  - kafka.controller:*
  - kafka.log:*
  - kafka.network:type=RequestMetrics,name=ErrorsPerSec,request=Produce,*
  - kafka.network:type=RequestMetrics,name=RequestsPerSec,request=Produce,*
  - kafka.server:type=BrokerTopicMetrics,*
  - kafka.server:type=KafkaServer,name=BrokerState
  - kafka.server:type=ReplicaFetcherManager,*
  - kafka.server:type=ReplicaManager,*
rules:
  - {pattern: 'kafka.(\w+)<type=(\w+), name=(\w+)PerSec, (\w+)=(.+), (\w+)=(.+)><>Count', name: kafka_$1_$2_$3_total, type: COUNTER, labels: {$4: $5, $6: $7}}
  - {pattern: 'kafka.(\w+)<type=(\w+), name=(\w+)PerSec, (\w+)=(.+)><>Count', name: kafka_$1_$2_$3_total, type: COUNTER, labels: {$4: $5}}
  - {pattern: 'kafka.(\w+)<type=(\w+), name=(\w+)PerSec><>Count', name: kafka_$1_$2_$3_total, type: COUNTER}
  - {pattern: 'kafka.(\w+)<type=(\w+), name=(\w+), (\w+)=(.+), (\w+)=(.+)><>Value', name: kafka_$1_$2_$3, type: GAUGE, labels: {$4: $5, $6: $7}}
  - {pattern: 'kafka.(\w+)<type=(\w+), name=(\w+), (\w+)=(.+)><>Value', name: kafka_$1_$2_$3, type: GAUGE, labels: {$4: $5}}
  - {pattern: 'kafka.(\w+)<type=(\w+), name=(\w+)><>Value', name: kafka_$1_$2_$3, type: GAUGE}
