openapi: 3.1.0
info:
  title: Ottla, records over HTTP
  version: "1"
  description: >-
    Versions 2 and 3 of the API of Confluent's REST Proxy, a read without a session, server-sent events, and queues.
    A number in the body of a request may be in quotes.
    The paths of version 3 are also served below /kafka. Ottla's docs/rest.md has the limits and guarantees.
  license: {name: Apache-2.0, identifier: Apache-2.0}
security: [{}, {basic: []}, {bearer: []}, {certificate: []}]
paths:
  /openapi.yaml:
    get:
      operationId: getOpenAPI
      summary: This file
      responses:
        "200": {description: OK, content: {application/yaml: {}}}
        default: {$ref: "#/components/responses/Error"}
  /topics/{topic}/records:
    parameters:
      - $ref: "#/components/parameters/topic"
    get:
      operationId: readRecords
      summary: Read a page of records without a session
      parameters:
        - $ref: "#/components/parameters/position"
        - $ref: "#/components/parameters/offset"
        - $ref: "#/components/parameters/partitions"
        - $ref: "#/components/parameters/format"
        - $ref: "#/components/parameters/key_format"
        - $ref: "#/components/parameters/isolation"
        - $ref: "#/components/parameters/limit"
        - $ref: "#/components/parameters/max_bytes"
        - $ref: "#/components/parameters/timeout"
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/Page"}}}
        default: {$ref: "#/components/responses/Error"}
  /topics/{topic}/stream:
    parameters:
      - $ref: "#/components/parameters/topic"
    get:
      operationId: streamRecords
      summary: Follow a topic by server-sent events
      parameters:
        - $ref: "#/components/parameters/position"
        - $ref: "#/components/parameters/offset"
        - $ref: "#/components/parameters/partitions"
        - $ref: "#/components/parameters/format"
        - $ref: "#/components/parameters/key_format"
        - $ref: "#/components/parameters/isolation"
        - $ref: "#/components/parameters/Last-Event-ID"
      responses:
        "200":
          description: >-
            An event without a name has a Record, "gap" has a Gap, and "position" only an id.
            "failure" has an Error and is the last.
          content: {text/event-stream: {}}
        default: {$ref: "#/components/responses/Error"}
  /topics/{topic}/value:
    parameters:
      - $ref: "#/components/parameters/topic"
    get:
      operationId: getValue
      summary: Find the newest committed record of a key
      description: >-
        There is no index: partitions are read backward. Error 40420 means that the newest record in each partition is a tombstone,
        or that a complete search has found none. 42220 means that max_bytes did not suffice, and 50320 that a partition could not be read.
      parameters:
        - name: key
          in: query
          required: true
          description: As a read with this key_format shows it. A string needs no quotes.
          schema: {type: string}
        - $ref: "#/components/parameters/key_format"
        - $ref: "#/components/parameters/format"
        - $ref: "#/components/parameters/partitions"
        - name: partitioner
          in: query
          description: Searches only the partition that this client chooses by default. It needs the key_format string or binary, and excludes partition.
          schema: {enum: [java, librdkafka, sarama]}
        - name: max_bytes
          in: query
          description: Of the keys, values and headers that are searched.
          schema: {type: integer, format: int64, minimum: 1, default: 268435456}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/NewestRecord"}}}
        default: {$ref: "#/components/responses/Error"}
  /queues/{group}/topics/{topic}/receive:
    parameters:
      - $ref: "#/components/parameters/group"
      - $ref: "#/components/parameters/topic"
    post:
      operationId: receive
      summary: Lock records of a share group, and get their receipts
      description: A group without its own share.auto.offset.reset begins at the earliest record.
      parameters:
        - name: limit
          in: query
          description: The most records. More than 500 counts as 500.
          schema: {type: integer, format: int64, minimum: 1, default: 1}
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/format"
        - $ref: "#/components/parameters/key_format"
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/Received"}}}
        default: {$ref: "#/components/responses/Error"}
  /queues/{group}/acknowledge:
    parameters:
      - $ref: "#/components/parameters/group"
    post:
      operationId: acknowledge
      summary: Accept, release or reject received records, or renew their locks
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/Acknowledgement"}}}
      responses:
        "200":
          description: At least one receipt succeeded. If none did, the error is that of the first, and also has the results.
          content: {application/json: {schema: {$ref: "#/components/schemas/Acknowledged"}}}
        default: {$ref: "#/components/responses/Error"}
  /brokers:
    get:
      operationId: listBrokersV2
      summary: List the ids of the brokers
      responses:
        "200":
          description: OK
          content: {application/vnd.kafka.v2+json: {schema: {$ref: "#/components/schemas/BrokerIds"}}}
        default: {$ref: "#/components/responses/Error"}
  /topics:
    get:
      operationId: listTopicsV2
      summary: List the names of the topics
      responses:
        "200":
          description: OK
          content: {application/vnd.kafka.v2+json: {schema: {$ref: "#/components/schemas/Names"}}}
        default: {$ref: "#/components/responses/Error"}
  /topics/{topic}:
    parameters:
      - $ref: "#/components/parameters/topic"
    get:
      operationId: getTopicV2
      summary: Describe a topic
      responses:
        "200":
          description: OK
          content: {application/vnd.kafka.v2+json: {schema: {$ref: "#/components/schemas/TopicV2"}}}
        default: {$ref: "#/components/responses/Error"}
    post:
      operationId: produceV2
      summary: Write records
      requestBody:
        required: true
        content:
          application/vnd.kafka.json.v2+json: {schema: {$ref: "#/components/schemas/ProduceRequest"}}
          application/vnd.kafka.binary.v2+json: {schema: {$ref: "#/components/schemas/ProduceRequest"}}
          application/vnd.kafka.string.v2+json: {schema: {$ref: "#/components/schemas/ProduceRequest"}}
          application/vnd.kafka.avro.v2+json: {schema: {$ref: "#/components/schemas/ProduceRequest"}}
          application/vnd.kafka.protobuf.v2+json: {schema: {$ref: "#/components/schemas/ProduceRequest"}}
          application/vnd.kafka.jsonschema.v2+json: {schema: {$ref: "#/components/schemas/ProduceRequest"}}
      responses:
        "200":
          description: OK
          content: {application/vnd.kafka.v2+json: {schema: {$ref: "#/components/schemas/ProduceResponse"}}}
        default: {$ref: "#/components/responses/Error"}
  /topics/{topic}/partitions:
    parameters:
      - $ref: "#/components/parameters/topic"
    get:
      operationId: listPartitionsV2
      summary: List the partitions
      responses:
        "200":
          description: OK
          content: {application/vnd.kafka.v2+json: {schema: {$ref: "#/components/schemas/PartitionsV2"}}}
        default: {$ref: "#/components/responses/Error"}
  /topics/{topic}/partitions/{partition}:
    parameters:
      - $ref: "#/components/parameters/topic"
      - $ref: "#/components/parameters/partition"
    get:
      operationId: getPartitionV2
      summary: Describe a partition
      responses:
        "200":
          description: OK
          content: {application/vnd.kafka.v2+json: {schema: {$ref: "#/components/schemas/PartitionV2"}}}
        default: {$ref: "#/components/responses/Error"}
    post:
      operationId: produceToPartitionV2
      summary: Write records to a partition
      requestBody:
        required: true
        content:
          application/vnd.kafka.json.v2+json: {schema: {$ref: "#/components/schemas/ProduceRequest"}}
          application/vnd.kafka.binary.v2+json: {schema: {$ref: "#/components/schemas/ProduceRequest"}}
          application/vnd.kafka.string.v2+json: {schema: {$ref: "#/components/schemas/ProduceRequest"}}
          application/vnd.kafka.avro.v2+json: {schema: {$ref: "#/components/schemas/ProduceRequest"}}
          application/vnd.kafka.protobuf.v2+json: {schema: {$ref: "#/components/schemas/ProduceRequest"}}
          application/vnd.kafka.jsonschema.v2+json: {schema: {$ref: "#/components/schemas/ProduceRequest"}}
      responses:
        "200":
          description: OK
          content: {application/vnd.kafka.v2+json: {schema: {$ref: "#/components/schemas/ProduceResponse"}}}
        default: {$ref: "#/components/responses/Error"}
  /topics/{topic}/partitions/{partition}/offsets:
    parameters:
      - $ref: "#/components/parameters/topic"
      - $ref: "#/components/parameters/partition"
    get:
      operationId: getOffsetsV2
      summary: Get the start and end of a partition
      responses:
        "200":
          description: OK
          content: {application/vnd.kafka.v2+json: {schema: {$ref: "#/components/schemas/Bounds"}}}
        default: {$ref: "#/components/responses/Error"}
  /consumers/{group}:
    parameters:
      - $ref: "#/components/parameters/group"
    post:
      operationId: createInstance
      summary: Create a consumer instance on this node
      requestBody:
        content: {application/vnd.kafka.v2+json: {schema: {$ref: "#/components/schemas/InstanceConfig"}}}
      responses:
        "200":
          description: OK
          content: {application/vnd.kafka.v2+json: {schema: {$ref: "#/components/schemas/Instance"}}}
        default: {$ref: "#/components/responses/Error"}
  /consumers/{group}/instances/{instance}:
    parameters:
      - $ref: "#/components/parameters/group"
      - $ref: "#/components/parameters/instance"
    delete:
      operationId: deleteInstance
      summary: Leave the group and delete the instance
      responses:
        "204": {description: Done}
        default: {$ref: "#/components/responses/Error"}
  /consumers/{group}/instances/{instance}/subscription:
    parameters:
      - $ref: "#/components/parameters/group"
      - $ref: "#/components/parameters/instance"
    get:
      operationId: getSubscription
      summary: List the subscribed topics
      responses:
        "200":
          description: OK
          content: {application/vnd.kafka.v2+json: {schema: {$ref: "#/components/schemas/Subscription"}}}
        default: {$ref: "#/components/responses/Error"}
    post:
      operationId: subscribe
      summary: Subscribe to topics or a pattern
      requestBody:
        required: true
        content: {application/vnd.kafka.v2+json: {schema: {$ref: "#/components/schemas/Subscription"}}}
      responses:
        "204": {description: Done}
        default: {$ref: "#/components/responses/Error"}
    delete:
      operationId: unsubscribe
      summary: Give up subscription and assignments
      responses:
        "204": {description: Done}
        default: {$ref: "#/components/responses/Error"}
  /consumers/{group}/instances/{instance}/assignments:
    parameters:
      - $ref: "#/components/parameters/group"
      - $ref: "#/components/parameters/instance"
    get:
      operationId: getAssignments
      summary: List the assigned partitions
      responses:
        "200":
          description: OK
          content: {application/vnd.kafka.v2+json: {schema: {$ref: "#/components/schemas/TopicPartitions"}}}
        default: {$ref: "#/components/responses/Error"}
    post:
      operationId: assign
      summary: Read partitions without joining the group
      requestBody:
        required: true
        content: {application/vnd.kafka.v2+json: {schema: {$ref: "#/components/schemas/TopicPartitions"}}}
      responses:
        "204": {description: Done}
        default: {$ref: "#/components/responses/Error"}
  /consumers/{group}/instances/{instance}/offsets:
    parameters:
      - $ref: "#/components/parameters/group"
      - $ref: "#/components/parameters/instance"
    get:
      operationId: getCommitted
      summary: Get the committed offsets of the given or the assigned partitions
      requestBody:
        content: {application/vnd.kafka.v2+json: {schema: {$ref: "#/components/schemas/TopicPartitions"}}}
      responses:
        "200":
          description: OK
          content: {application/vnd.kafka.v2+json: {schema: {$ref: "#/components/schemas/Offsets"}}}
        default: {$ref: "#/components/responses/Error"}
    post:
      operationId: commitOffsets
      summary: Commit the offsets after the given ones, or all that was delivered
      requestBody:
        content: {application/vnd.kafka.v2+json: {schema: {$ref: "#/components/schemas/Offsets"}}}
      responses:
        "200":
          description: OK
          content: {application/vnd.kafka.v2+json: {schema: {$ref: "#/components/schemas/Empty"}}}
        default: {$ref: "#/components/responses/Error"}
  /consumers/{group}/instances/{instance}/positions:
    parameters:
      - $ref: "#/components/parameters/group"
      - $ref: "#/components/parameters/instance"
    post:
      operationId: seek
      summary: Set the next offsets
      requestBody:
        required: true
        content: {application/vnd.kafka.v2+json: {schema: {$ref: "#/components/schemas/Offsets"}}}
      responses:
        "204": {description: Done}
        default: {$ref: "#/components/responses/Error"}
  /consumers/{group}/instances/{instance}/positions/beginning:
    parameters:
      - $ref: "#/components/parameters/group"
      - $ref: "#/components/parameters/instance"
    post:
      operationId: seekToBeginning
      summary: Move to the start of partitions
      requestBody:
        required: true
        content: {application/vnd.kafka.v2+json: {schema: {$ref: "#/components/schemas/TopicPartitions"}}}
      responses:
        "204": {description: Done}
        default: {$ref: "#/components/responses/Error"}
  /consumers/{group}/instances/{instance}/positions/end:
    parameters:
      - $ref: "#/components/parameters/group"
      - $ref: "#/components/parameters/instance"
    post:
      operationId: seekToEnd
      summary: Move to the end of partitions
      requestBody:
        required: true
        content: {application/vnd.kafka.v2+json: {schema: {$ref: "#/components/schemas/TopicPartitions"}}}
      responses:
        "204": {description: Done}
        default: {$ref: "#/components/responses/Error"}
  /consumers/{group}/instances/{instance}/records:
    parameters:
      - $ref: "#/components/parameters/group"
      - $ref: "#/components/parameters/instance"
    get:
      operationId: poll
      summary: Get the next records
      parameters:
        - $ref: "#/components/parameters/max_bytes"
        - $ref: "#/components/parameters/timeout"
      responses:
        "200":
          description: OK
          content:
            application/vnd.kafka.json.v2+json: {schema: {$ref: "#/components/schemas/RecordsV2"}}
            application/vnd.kafka.binary.v2+json: {schema: {$ref: "#/components/schemas/RecordsV2"}}
            application/vnd.kafka.string.v2+json: {schema: {$ref: "#/components/schemas/RecordsV2"}}
            application/vnd.kafka.avro.v2+json: {schema: {$ref: "#/components/schemas/RecordsV2"}}
            application/vnd.kafka.protobuf.v2+json: {schema: {$ref: "#/components/schemas/RecordsV2"}}
            application/vnd.kafka.jsonschema.v2+json: {schema: {$ref: "#/components/schemas/RecordsV2"}}
        default: {$ref: "#/components/responses/Error"}
  /v3/clusters:
    get:
      operationId: listClusters
      summary: List the clusters
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/ClusterList"}}}
        default: {$ref: "#/components/responses/Error"}
  /v3/clusters/{cluster}:
    parameters:
      - $ref: "#/components/parameters/cluster"
    get:
      operationId: getCluster
      summary: Describe a cluster
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/Cluster"}}}
        default: {$ref: "#/components/responses/Error"}
  /v3/clusters/{cluster}/brokers:
    parameters:
      - $ref: "#/components/parameters/cluster"
    get:
      operationId: listBrokers
      summary: List the brokers
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/BrokerList"}}}
        default: {$ref: "#/components/responses/Error"}
  /v3/clusters/{cluster}/brokers/{broker}:
    parameters:
      - $ref: "#/components/parameters/cluster"
      - $ref: "#/components/parameters/broker"
    get:
      operationId: getBroker
      summary: Describe a broker
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/Broker"}}}
        default: {$ref: "#/components/responses/Error"}
  /v3/clusters/{cluster}/topics:
    parameters:
      - $ref: "#/components/parameters/cluster"
    get:
      operationId: listTopics
      summary: List the topics
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/TopicList"}}}
        default: {$ref: "#/components/responses/Error"}
    post:
      operationId: createTopic
      summary: Create a topic
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/NewTopic"}}}
      responses:
        "200":
          description: Valid
          content: {application/json: {schema: {$ref: "#/components/schemas/Topic"}}}
        "201":
          description: Created
          content: {application/json: {schema: {$ref: "#/components/schemas/Topic"}}}
        default: {$ref: "#/components/responses/Error"}
  /v3/clusters/{cluster}/topics/{topic}:
    parameters:
      - $ref: "#/components/parameters/cluster"
      - $ref: "#/components/parameters/topic"
    get:
      operationId: getTopic
      summary: Describe a topic
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/Topic"}}}
        default: {$ref: "#/components/responses/Error"}
    patch:
      operationId: addPartitions
      summary: Raise the number of partitions
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/PartitionCount"}}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/Topic"}}}
        default: {$ref: "#/components/responses/Error"}
    delete:
      operationId: deleteTopic
      summary: Delete a topic
      responses:
        "204": {description: Done}
        default: {$ref: "#/components/responses/Error"}
  /v3/clusters/{cluster}/topics/{topic}/partitions:
    parameters:
      - $ref: "#/components/parameters/cluster"
      - $ref: "#/components/parameters/topic"
    get:
      operationId: listPartitions
      summary: List the partitions
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/PartitionList"}}}
        default: {$ref: "#/components/responses/Error"}
  /v3/clusters/{cluster}/topics/{topic}/partitions/{partition}:
    parameters:
      - $ref: "#/components/parameters/cluster"
      - $ref: "#/components/parameters/topic"
      - $ref: "#/components/parameters/partition"
    get:
      operationId: getPartition
      summary: Describe a partition
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/Partition"}}}
        default: {$ref: "#/components/responses/Error"}
  /v3/clusters/{cluster}/topics/{topic}/partitions/{partition}/replicas:
    parameters:
      - $ref: "#/components/parameters/cluster"
      - $ref: "#/components/parameters/topic"
      - $ref: "#/components/parameters/partition"
    get:
      operationId: listReplicas
      summary: List the replicas
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/ReplicaList"}}}
        default: {$ref: "#/components/responses/Error"}
  /v3/clusters/{cluster}/topics/{topic}/partitions/{partition}/replicas/{broker}:
    parameters:
      - $ref: "#/components/parameters/cluster"
      - $ref: "#/components/parameters/topic"
      - $ref: "#/components/parameters/partition"
      - $ref: "#/components/parameters/broker"
    get:
      operationId: getReplica
      summary: Describe a replica
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/Replica"}}}
        default: {$ref: "#/components/responses/Error"}
  /v3/clusters/{cluster}/topics/{topic}/configs:
    parameters:
      - $ref: "#/components/parameters/cluster"
      - $ref: "#/components/parameters/topic"
    get:
      operationId: listConfigs
      summary: List the configs
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/ConfigList"}}}
        default: {$ref: "#/components/responses/Error"}
  /v3/clusters/{cluster}/topics/{topic}/configs/{config}:
    parameters:
      - $ref: "#/components/parameters/cluster"
      - $ref: "#/components/parameters/topic"
      - $ref: "#/components/parameters/config"
    get:
      operationId: getConfig
      summary: Describe a config
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/Config"}}}
        default: {$ref: "#/components/responses/Error"}
    put:
      operationId: setConfig
      summary: Set a config
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/ConfigValue"}}}
      responses:
        "204": {description: Done}
        default: {$ref: "#/components/responses/Error"}
    delete:
      operationId: resetConfig
      summary: Reset a config
      responses:
        "204": {description: Done}
        default: {$ref: "#/components/responses/Error"}
  /v3/clusters/{cluster}/topics/{topic}/configs:alter:
    parameters:
      - $ref: "#/components/parameters/cluster"
      - $ref: "#/components/parameters/topic"
    post:
      operationId: alterConfigs
      summary: Change several configs
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/ConfigChanges"}}}
      responses:
        "204": {description: Done}
        default: {$ref: "#/components/responses/Error"}
  /v3/clusters/{cluster}/topics/{topic}/records:
    parameters:
      - $ref: "#/components/parameters/cluster"
      - $ref: "#/components/parameters/topic"
    post:
      operationId: produceV3
      summary: Write one record, or a stream of records with a line of response for each
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/RecordV3"}}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/DeliveryResult"}}}
        default: {$ref: "#/components/responses/Error"}
  /v3/clusters/{cluster}/topics/{topic}/records:batch:
    parameters:
      - $ref: "#/components/parameters/cluster"
      - $ref: "#/components/parameters/topic"
    post:
      operationId: produceBatch
      summary: Write records that succeed or fail one by one
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/Batch"}}}
      responses:
        "207":
          description: The result of each record
          content: {application/json: {schema: {$ref: "#/components/schemas/BatchResult"}}}
        default: {$ref: "#/components/responses/Error"}
  /v3/clusters/{cluster}/consumer-groups:
    parameters:
      - $ref: "#/components/parameters/cluster"
    get:
      operationId: listGroups
      summary: List the consumer groups
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/GroupList"}}}
        default: {$ref: "#/components/responses/Error"}
  /v3/clusters/{cluster}/consumer-groups/{group}:
    parameters:
      - $ref: "#/components/parameters/cluster"
      - $ref: "#/components/parameters/group"
    get:
      operationId: getGroup
      summary: Describe a consumer group
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/Group"}}}
        default: {$ref: "#/components/responses/Error"}
  /v3/clusters/{cluster}/consumer-groups/{group}/consumers:
    parameters:
      - $ref: "#/components/parameters/cluster"
      - $ref: "#/components/parameters/group"
    get:
      operationId: listConsumers
      summary: List the members
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/ConsumerList"}}}
        default: {$ref: "#/components/responses/Error"}
  /v3/clusters/{cluster}/consumer-groups/{group}/consumers/{consumer}:
    parameters:
      - $ref: "#/components/parameters/cluster"
      - $ref: "#/components/parameters/group"
      - $ref: "#/components/parameters/consumer"
    get:
      operationId: getConsumer
      summary: Describe a member
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/Consumer"}}}
        default: {$ref: "#/components/responses/Error"}
  /v3/clusters/{cluster}/consumer-groups/{group}/lags:
    parameters:
      - $ref: "#/components/parameters/cluster"
      - $ref: "#/components/parameters/group"
    get:
      operationId: listLags
      summary: List the lags
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/LagList"}}}
        default: {$ref: "#/components/responses/Error"}
  /v3/clusters/{cluster}/consumer-groups/{group}/lags/{topic}/partitions/{partition}:
    parameters:
      - $ref: "#/components/parameters/cluster"
      - $ref: "#/components/parameters/group"
      - $ref: "#/components/parameters/topic"
      - $ref: "#/components/parameters/partition"
    get:
      operationId: getLag
      summary: Describe a lag
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/Lag"}}}
        default: {$ref: "#/components/responses/Error"}
  /v3/clusters/{cluster}/consumer-groups/{group}/lag-summary:
    parameters:
      - $ref: "#/components/parameters/cluster"
      - $ref: "#/components/parameters/group"
    get:
      operationId: getLagSummary
      summary: Get the total and the largest lag
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/LagSummary"}}}
        default: {$ref: "#/components/responses/Error"}
components:
  securitySchemes:
    basic: {type: http, scheme: basic}
    bearer: {type: http, scheme: bearer}
    certificate: {type: mutualTLS}
  responses:
    Error:
      description: The status is the first three digits of error_code.
      content:
        application/vnd.kafka.v2+json: {schema: {$ref: "#/components/schemas/Error"}}
        application/json: {schema: {$ref: "#/components/schemas/Error"}}
  parameters:
    cluster: {name: cluster, in: path, required: true, schema: {type: string, minLength: 1}}
    broker: {name: broker, in: path, required: true, schema: {$ref: "#/components/schemas/Index"}}
    topic: {name: topic, in: path, required: true, schema: {type: string, minLength: 1}}
    partition: {name: partition, in: path, required: true, schema: {$ref: "#/components/schemas/Index"}}
    config: {name: config, in: path, required: true, schema: {type: string, minLength: 1}}
    group: {name: group, in: path, required: true, schema: {type: string, minLength: 1}}
    instance: {name: instance, in: path, required: true, schema: {type: string, minLength: 1}}
    consumer: {name: consumer, in: path, required: true, schema: {type: string, minLength: 1}}
    position:
      name: position
      in: query
      description: Of an earlier page or event. It replaces offset and partition.
      schema: {type: string}
    Last-Event-ID:
      name: Last-Event-ID
      in: header
      description: It replaces position.
      schema: {type: string}
    offset:
      name: offset
      in: query
      description: The start in each partition, one of earliest, latest, N, -N, +N and @TIME.
      schema: {type: string}
    partitions:
      name: partition
      in: query
      description: All by default.
      schema: {type: array, items: {$ref: "#/components/schemas/Index"}}
    format:
      name: format
      in: query
      description: Of values.
      schema: {$ref: "#/components/schemas/ReadFormat"}
    key_format:
      name: key_format
      in: query
      description: Of keys.
      schema: {$ref: "#/components/schemas/ReadFormat"}
    isolation:
      name: isolation
      in: query
      description: Whether open and aborted transactions are read.
      schema: {$ref: "#/components/schemas/Isolation"}
    limit:
      name: limit
      in: query
      description: The most records. More than 10000 counts as 10000.
      schema: {type: integer, format: int64, minimum: 1, default: 100}
    max_bytes:
      name: max_bytes
      in: query
      description: Of keys and values, up to 1 MiB. The first record is always sent.
      schema: {$ref: "#/components/schemas/Count"}
    timeout:
      name: timeout
      in: query
      description: Milliseconds to wait for a record, up to 60000.
      schema: {$ref: "#/components/schemas/Count"}
  schemas:
    Index: {type: integer, format: int32, minimum: 0}
    Count: {type: integer, format: int64, minimum: 0}
    GivenIndex: {anyOf: [{$ref: "#/components/schemas/Index"}, {$ref: "#/components/schemas/QuotedNumber"}]}
    GivenCount: {anyOf: [{$ref: "#/components/schemas/Count"}, {$ref: "#/components/schemas/QuotedNumber"}]}
    QuotedNumber: {type: string, pattern: "^[0-9]+$", description: "A request may have a number in quotes. A response never has."}
    Names: {type: array, items: {type: string}}
    Empty: {type: array, maxItems: 0}
    Setting: {type: [string, number, boolean]}
    Data: {description: "Base64 for the format binary, text for string, and any JSON for the others. null is no key or no value."}
    Isolation: {enum: [read_uncommitted, read_committed], default: read_uncommitted}
    ReadFormat: {enum: [auto, binary, string, json, avro, protobuf, jsonschema], default: auto}
    UsedFormat: {enum: ["null", binary, string, json, avro, protobuf, jsonschema]}
    TypeV3: {enum: [BINARY, STRING, JSON, AVRO, PROTOBUF, JSONSCHEMA]}
    PartitionsV2: {type: array, items: {$ref: "#/components/schemas/PartitionV2"}}
    RecordsV2: {type: array, items: {$ref: "#/components/schemas/RecordV2"}}
    DeliveryResult: {anyOf: [{$ref: "#/components/schemas/DeliveryReport"}, {$ref: "#/components/schemas/Error"}]}
    Error:
      type: object
      required: [error_code, message]
      properties:
        error_code: {type: integer}
        message: {type: string}
    RecordV2:
      type: object
      required: [topic, key, value, partition, offset]
      properties:
        topic: {type: string}
        key: {$ref: "#/components/schemas/Data"}
        value: {$ref: "#/components/schemas/Data"}
        partition: {$ref: "#/components/schemas/Index"}
        offset: {$ref: "#/components/schemas/Count"}
    Record:
      allOf: [{$ref: "#/components/schemas/RecordV2"}]
      required: [timestamp, headers, key_format, value_format]
      properties:
        timestamp: {type: integer, format: int64}
        headers: {type: array, items: {$ref: "#/components/schemas/Header"}}
        key_format: {$ref: "#/components/schemas/UsedFormat"}
        value_format: {$ref: "#/components/schemas/UsedFormat"}
    NewestRecord:
      allOf: [{$ref: "#/components/schemas/Record"}]
      required: [others, open_transaction]
      properties:
        others:
          description: The newest record of the key in each other partition. The timestamps have decided against them.
          type: array
          items:
            type: object
            required: [partition, offset, timestamp, tombstone]
            properties:
              partition: {$ref: "#/components/schemas/Index"}
              offset: {$ref: "#/components/schemas/Count"}
              timestamp: {type: integer, format: int64}
              tombstone: {type: boolean}
        open_transaction: {type: boolean, description: An open transaction has written the key.}
    Header:
      type: object
      additionalProperties: false
      required: [name]
      properties:
        name: {type: string}
        value: {type: [string, "null"], format: byte}
    Gap:
      type: object
      required: [topic, partition, from, to, message]
      properties:
        topic: {type: string}
        partition: {$ref: "#/components/schemas/Index"}
        from: {$ref: "#/components/schemas/Count"}
        to: {$ref: "#/components/schemas/Count"}
        message: {type: string}
    Page:
      type: object
      required: [records, gaps, more, position]
      properties:
        records: {type: array, items: {$ref: "#/components/schemas/Record"}}
        gaps: {type: array, items: {$ref: "#/components/schemas/Gap"}}
        more: {type: boolean}
        position: {type: string}
    Delivery:
      type: object
      required: [deliveries, receipt]
      properties:
        deliveries: {type: integer, minimum: 1, description: It counts this delivery.}
        receipt: {type: string}
    Unreadable:
      description: A record that is locked like the others, but cannot be sent in the format or within the limits.
      allOf: [{$ref: "#/components/schemas/Delivery"}]
      required: [topic, partition, offset, message]
      properties:
        topic: {type: string}
        partition: {$ref: "#/components/schemas/Index"}
        offset: {$ref: "#/components/schemas/Count"}
        message: {type: string}
    Received:
      type: object
      required: [records, unreadable, lock_ms]
      properties:
        records: {type: array, items: {allOf: [{$ref: "#/components/schemas/Record"}, {$ref: "#/components/schemas/Delivery"}]}}
        unreadable: {type: array, items: {$ref: "#/components/schemas/Unreadable"}}
        lock_ms: {type: integer, minimum: 0, description: How long a lock lasts after the receive or a renew.}
    Acknowledgement:
      type: object
      additionalProperties: false
      required: [receipts, action]
      properties:
        receipts: {type: array, minItems: 1, maxItems: 500, items: {type: string}}
        action: {enum: [accept, release, reject, renew]}
    Acknowledged:
      type: object
      required: [results]
      properties:
        results:
          description: In the order of the receipts.
          type: array
          items:
            type: object
            required: [receipt, error_code]
            properties:
              receipt: {type: string}
              error_code: {type: integer, description: "200 is success, and 40911 a lock that is lost."}
              message: {type: string}
    BrokerIds:
      type: object
      required: [brokers]
      properties:
        brokers: {type: array, items: {$ref: "#/components/schemas/Index"}}
    TopicV2:
      type: object
      required: [name, configs, partitions]
      properties:
        name: {type: string}
        configs: {type: object, additionalProperties: {type: [string, "null"]}}
        partitions: {$ref: "#/components/schemas/PartitionsV2"}
    PartitionV2:
      type: object
      required: [partition, leader, replicas]
      properties:
        partition: {$ref: "#/components/schemas/Index"}
        leader: {type: integer}
        replicas: {type: array, items: {$ref: "#/components/schemas/ReplicaV2"}}
    ReplicaV2:
      type: object
      required: [broker, leader, in_sync]
      properties:
        broker: {$ref: "#/components/schemas/Index"}
        leader: {type: boolean}
        in_sync: {type: boolean}
    Bounds:
      type: object
      required: [beginning_offset, end_offset]
      properties:
        beginning_offset: {$ref: "#/components/schemas/Count"}
        end_offset: {$ref: "#/components/schemas/Count"}
    ProduceRequest:
      type: object
      additionalProperties: false
      required: [records]
      properties:
        key_schema: {type: string}
        key_schema_id: {$ref: "#/components/schemas/GivenIndex"}
        value_schema: {type: string}
        value_schema_id: {$ref: "#/components/schemas/GivenIndex"}
        records: {type: array, minItems: 1, maxItems: 10000, items: {$ref: "#/components/schemas/NewRecordV2"}}
    NewRecordV2:
      type: object
      additionalProperties: false
      properties:
        key: {$ref: "#/components/schemas/Data"}
        value: {$ref: "#/components/schemas/Data"}
        partition: {$ref: "#/components/schemas/GivenIndex"}
    ProduceResponse:
      type: object
      required: [offsets, key_schema_id, value_schema_id]
      properties:
        offsets: {type: array, items: {$ref: "#/components/schemas/ProduceResult"}}
        key_schema_id: {type: [integer, "null"], format: int64}
        value_schema_id: {type: [integer, "null"], format: int64}
    ProduceResult:
      type: object
      required: [partition, offset, error_code, error]
      properties:
        partition: {type: [integer, "null"], format: int64}
        offset: {type: [integer, "null"], format: int64}
        error_code: {enum: [null, 1, 2]}
        error: {type: [string, "null"]}
    InstanceConfig:
      type: object
      additionalProperties: false
      properties:
        name: {type: string}
        id: {type: string}
        format: {enum: [binary, string, json, avro, protobuf, jsonschema]}
        auto.offset.reset: {enum: [latest, earliest, none]}
        auto.commit.enable: {enum: ["true", "false", true, false]}
        fetch.min.bytes: {$ref: "#/components/schemas/Setting"}
        consumer.request.timeout.ms: {$ref: "#/components/schemas/Setting"}
        isolation.level: {$ref: "#/components/schemas/Isolation"}
    Instance:
      type: object
      required: [instance_id, base_uri]
      properties:
        instance_id: {type: string}
        base_uri: {type: string}
    Subscription:
      type: object
      additionalProperties: false
      properties:
        topics: {$ref: "#/components/schemas/Names"}
        topic_pattern: {type: string}
    TopicPartitions:
      type: object
      additionalProperties: false
      required: [partitions]
      properties:
        partitions: {type: array, items: {$ref: "#/components/schemas/TopicPartition"}}
    TopicPartition:
      type: object
      additionalProperties: false
      required: [topic, partition]
      properties:
        topic: {type: string}
        partition: {$ref: "#/components/schemas/GivenIndex"}
    Offsets:
      type: object
      additionalProperties: false
      required: [offsets]
      properties:
        offsets: {type: array, items: {$ref: "#/components/schemas/Offset"}}
    Offset:
      type: object
      additionalProperties: false
      required: [topic, partition, offset]
      properties:
        topic: {type: string}
        partition: {$ref: "#/components/schemas/GivenIndex"}
        offset: {$ref: "#/components/schemas/GivenCount"}
        metadata: {type: string}
    RecordV3:
      type: object
      additionalProperties: false
      properties:
        id: {$ref: "#/components/schemas/Setting"}
        partition_id: {$ref: "#/components/schemas/GivenIndex"}
        headers: {type: array, items: {$ref: "#/components/schemas/Header"}}
        key: {$ref: "#/components/schemas/DataV3"}
        value: {$ref: "#/components/schemas/DataV3"}
        timestamp: {type: string, format: date-time}
    DataV3:
      type: object
      additionalProperties: false
      properties:
        type: {$ref: "#/components/schemas/TypeV3"}
        subject: {type: string}
        subject_name_strategy: {enum: [TOPIC_NAME, RECORD_NAME, TOPIC_RECORD_NAME]}
        schema_id: {$ref: "#/components/schemas/GivenIndex"}
        schema_version: {$ref: "#/components/schemas/GivenIndex"}
        schema: {type: string}
        data: {$ref: "#/components/schemas/Data"}
    DeliveryReport:
      type: object
      required: [error_code, cluster_id, topic_name, partition_id, offset, timestamp]
      properties:
        id: {type: string}
        error_code: {type: integer}
        cluster_id: {type: string}
        topic_name: {type: string}
        partition_id: {$ref: "#/components/schemas/Index"}
        offset: {$ref: "#/components/schemas/Count"}
        timestamp: {type: string, format: date-time}
        key: {$ref: "#/components/schemas/DataReport"}
        value: {$ref: "#/components/schemas/DataReport"}
    DataReport:
      type: object
      required: [type, size]
      properties:
        type: {$ref: "#/components/schemas/TypeV3"}
        subject: {type: string}
        schema_id: {$ref: "#/components/schemas/Index"}
        schema_version: {$ref: "#/components/schemas/Index"}
        size: {$ref: "#/components/schemas/Count"}
    Batch:
      type: object
      additionalProperties: false
      required: [entries]
      properties:
        entries: {type: array, minItems: 1, maxItems: 10000, items: {$ref: "#/components/schemas/BatchEntry"}}
    BatchEntry:
      allOf: [{$ref: "#/components/schemas/RecordV3"}]
      required: [id]
      properties:
        id: {$ref: "#/components/schemas/Setting"}
    BatchResult:
      type: object
      required: [successes, failures]
      properties:
        successes: {type: array, items: {$ref: "#/components/schemas/DeliveryReport"}}
        failures: {type: array, items: {$ref: "#/components/schemas/BatchFailure"}}
    BatchFailure:
      allOf: [{$ref: "#/components/schemas/Error"}]
      required: [id]
      properties:
        id: {type: string}
    NewTopic:
      type: object
      additionalProperties: false
      required: [topic_name]
      properties:
        topic_name: {type: string}
        partitions_count: {$ref: "#/components/schemas/GivenIndex"}
        replication_factor: {$ref: "#/components/schemas/GivenIndex"}
        replicas_assignments: {type: array, items: {$ref: "#/components/schemas/Assignment"}}
        configs: {type: array, items: {$ref: "#/components/schemas/ConfigChange"}}
        validate_only: {type: boolean}
    Assignment:
      type: object
      additionalProperties: false
      required: [partition_id, broker_ids]
      properties:
        partition_id: {$ref: "#/components/schemas/GivenIndex"}
        broker_ids: {type: array, items: {$ref: "#/components/schemas/GivenIndex"}}
    PartitionCount:
      type: object
      additionalProperties: false
      required: [partitions_count]
      properties:
        partitions_count: {$ref: "#/components/schemas/GivenIndex"}
    ConfigChanges:
      type: object
      additionalProperties: false
      required: [data]
      properties:
        data: {type: array, items: {$ref: "#/components/schemas/ConfigChange"}}
        validate_only: {type: boolean}
    ConfigChange:
      type: object
      additionalProperties: false
      required: [name]
      properties:
        name: {type: string}
        value: {$ref: "#/components/schemas/Setting"}
        operation: {enum: [SET, DELETE]}
    ConfigValue:
      type: object
      additionalProperties: false
      required: [value]
      properties:
        value: {$ref: "#/components/schemas/Setting"}
    Link:
      type: object
      required: [related]
      properties:
        related: {type: string}
    Metadata:
      type: object
      required: [self]
      properties:
        self: {type: string}
        resource_name: {type: string}
        next: {type: [string, "null"]}
    Resource:
      type: object
      required: [kind, metadata, cluster_id]
      properties:
        kind: {type: string}
        metadata: {$ref: "#/components/schemas/Metadata"}
        cluster_id: {type: string}
    Collection:
      type: object
      required: [kind, metadata]
      properties:
        kind: {type: string}
        metadata: {$ref: "#/components/schemas/Metadata"}
    Cluster:
      allOf: [{$ref: "#/components/schemas/Resource"}]
      required: [controller, brokers, topics, consumer_groups]
      properties:
        controller: {$ref: "#/components/schemas/Link"}
        brokers: {$ref: "#/components/schemas/Link"}
        topics: {$ref: "#/components/schemas/Link"}
        consumer_groups: {$ref: "#/components/schemas/Link"}
    Broker:
      allOf: [{$ref: "#/components/schemas/Resource"}]
      required: [broker_id, host, port, rack]
      properties:
        broker_id: {$ref: "#/components/schemas/Index"}
        host: {type: string}
        port: {type: integer}
        rack: {type: [string, "null"]}
    Topic:
      allOf: [{$ref: "#/components/schemas/Resource"}]
      required: [topic_name, is_internal, partitions_count, replication_factor, partitions, configs]
      properties:
        topic_name: {type: string}
        is_internal: {type: boolean}
        partitions_count: {$ref: "#/components/schemas/Index"}
        replication_factor: {$ref: "#/components/schemas/Index"}
        partitions: {$ref: "#/components/schemas/Link"}
        configs: {$ref: "#/components/schemas/Link"}
    Partition:
      allOf: [{$ref: "#/components/schemas/Resource"}]
      required: [topic_name, partition_id, replicas]
      properties:
        topic_name: {type: string}
        partition_id: {$ref: "#/components/schemas/Index"}
        leader: {$ref: "#/components/schemas/Link"}
        replicas: {$ref: "#/components/schemas/Link"}
    Replica:
      allOf: [{$ref: "#/components/schemas/Resource"}]
      required: [topic_name, partition_id, broker_id, is_leader, is_in_sync, broker]
      properties:
        topic_name: {type: string}
        partition_id: {$ref: "#/components/schemas/Index"}
        broker_id: {$ref: "#/components/schemas/Index"}
        is_leader: {type: boolean}
        is_in_sync: {type: boolean}
        broker: {$ref: "#/components/schemas/Link"}
    Config:
      allOf: [{$ref: "#/components/schemas/Resource"}]
      required: [topic_name, name, value, is_default, is_read_only, is_sensitive, source, synonyms]
      properties:
        topic_name: {type: string}
        name: {type: string}
        value: {type: [string, "null"]}
        is_default: {type: boolean}
        is_read_only: {type: boolean}
        is_sensitive: {type: boolean}
        source: {type: string}
        synonyms: {type: array, items: {$ref: "#/components/schemas/Synonym"}}
    Synonym:
      type: object
      required: [name, value, source]
      properties:
        name: {type: string}
        value: {type: [string, "null"]}
        source: {type: string}
    Group:
      allOf: [{$ref: "#/components/schemas/Resource"}]
      required: [consumer_group_id, is_simple, partition_assignor, state, type, coordinator, consumers, lag_summary]
      properties:
        consumer_group_id: {type: string}
        is_simple: {type: boolean}
        partition_assignor: {type: string}
        state: {type: string}
        type: {type: string}
        coordinator: {$ref: "#/components/schemas/Link"}
        consumers: {$ref: "#/components/schemas/Link"}
        lag_summary: {$ref: "#/components/schemas/Link"}
    Consumer:
      allOf: [{$ref: "#/components/schemas/Resource"}]
      required: [consumer_group_id, consumer_id, instance_id, client_id]
      properties:
        consumer_group_id: {type: string}
        consumer_id: {type: string}
        instance_id: {type: [string, "null"]}
        client_id: {type: string}
    Lag:
      allOf: [{$ref: "#/components/schemas/Consumer"}]
      required: [topic_name, partition_id, current_offset, log_end_offset, lag]
      properties:
        topic_name: {type: string}
        partition_id: {$ref: "#/components/schemas/Index"}
        current_offset: {$ref: "#/components/schemas/Count"}
        log_end_offset: {$ref: "#/components/schemas/Count"}
        lag: {$ref: "#/components/schemas/Count"}
    LagSummary:
      allOf: [{$ref: "#/components/schemas/Resource"}]
      required: [consumer_group_id, total_lag, max_lag, max_lag_consumer_id, max_lag_instance_id, max_lag_client_id, max_lag_topic_name, max_lag_partition_id, max_lag_consumer, max_lag_partition]
      properties:
        consumer_group_id: {type: string}
        total_lag: {$ref: "#/components/schemas/Count"}
        max_lag: {$ref: "#/components/schemas/Count"}
        max_lag_consumer_id: {type: string}
        max_lag_instance_id: {type: [string, "null"]}
        max_lag_client_id: {type: string}
        max_lag_topic_name: {type: string}
        max_lag_partition_id: {$ref: "#/components/schemas/Index"}
        max_lag_consumer: {$ref: "#/components/schemas/Link"}
        max_lag_partition: {$ref: "#/components/schemas/Link"}
    ClusterList:
      allOf: [{$ref: "#/components/schemas/Collection"}]
      required: [data]
      properties:
        data: {type: array, items: {$ref: "#/components/schemas/Cluster"}}
    BrokerList:
      allOf: [{$ref: "#/components/schemas/Collection"}]
      required: [data]
      properties:
        data: {type: array, items: {$ref: "#/components/schemas/Broker"}}
    TopicList:
      allOf: [{$ref: "#/components/schemas/Collection"}]
      required: [data]
      properties:
        data: {type: array, items: {$ref: "#/components/schemas/Topic"}}
    PartitionList:
      allOf: [{$ref: "#/components/schemas/Collection"}]
      required: [data]
      properties:
        data: {type: array, items: {$ref: "#/components/schemas/Partition"}}
    ReplicaList:
      allOf: [{$ref: "#/components/schemas/Collection"}]
      required: [data]
      properties:
        data: {type: array, items: {$ref: "#/components/schemas/Replica"}}
    ConfigList:
      allOf: [{$ref: "#/components/schemas/Collection"}]
      required: [data]
      properties:
        data: {type: array, items: {$ref: "#/components/schemas/Config"}}
    GroupList:
      allOf: [{$ref: "#/components/schemas/Collection"}]
      required: [data]
      properties:
        data: {type: array, items: {$ref: "#/components/schemas/Group"}}
    ConsumerList:
      allOf: [{$ref: "#/components/schemas/Collection"}]
      required: [data]
      properties:
        data: {type: array, items: {$ref: "#/components/schemas/Consumer"}}
    LagList:
      allOf: [{$ref: "#/components/schemas/Collection"}]
      required: [data]
      properties:
        data: {type: array, items: {$ref: "#/components/schemas/Lag"}}
