// @kafkajs/confluent-schema-registry against the schema registry: schemas.cjs URL.
// For each language one client registers and encodes, and another one decodes. It
// prints the type, the decoded text and the encoded bytes.
const { SchemaRegistry } = require('@kafkajs/confluent-schema-registry')

const schemas = {
  AVRO: ['n.Inner', '{"type":"record","namespace":"n","name":"Inner","fields":[{"name":"text","type":"string"}]}',
    '{"type":"record","namespace":"n","name":"Outer","fields":[{"name":"inner","type":"n.Inner"}]}'],
  JSON: ['https://example.com/inner', '{"$id":"https://example.com/inner","type":"object","required":["text"]}',
    '{"type":"object","properties":{"inner":{"$ref":"https://example.com/inner"}}}'],
  PROTOBUF: ['inner.proto', 'syntax = "proto3"; package n; message Inner { string text = 1; }',
    'syntax = "proto3"; package n; import "inner.proto"; message Outer { Inner inner = 1; }'],
}

async function main (host) {
  const login = () => ({ request: (request) => request.enhance({ headers: { authorization: process.env.LOGIN_HTTP } }) })
  const options = { host, middlewares: process.env.LOGIN_HTTP ? [login] : [] }
  const writing = new SchemaRegistry(options)
  const reading = new SchemaRegistry(options)
  for (const [type, [name, inner, schema]] of Object.entries(schemas)) {
    await writing.register({ type, schema: inner }, { subject: `${type}-inner` })
    await writing.register({ type, schema, references: [{ name, subject: `${type}-inner`, version: 1 }] }, { subject: type })
    const data = await writing.encode(await writing.getLatestSchemaId(type), { inner: { text: 'node' } })
    console.log(type, (await reading.decode(data)).inner.text, data.toString('hex'))
  }
}

main(process.argv[2])
