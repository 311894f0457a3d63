apply:
  topics: [{name: avro}, {name: json}, {name: protobuf}]
  schemas:
    - subject: avro-value
      versions: [{schema: '{"type":"record","name":"Link","fields":[{"name":"description","type":"string"},{"name":"url","type":"string"}]}'}]
    - subject: json-value
      versions: [{type: JSON, schema: '{"type":"object","title":"Link","required":["url"]}'}]
    - subject: protobuf-value
      versions: [{type: PROTOBUF, schema: 'syntax = "proto3"; package google.rpc; message Help { message Link { string description = 1; string url = 2; } }'}]
