// Node's fetch against the HTTP listener: https.cjs URL CA USER:PASSWORD. See TestHTTPS.
// fetch takes the authority only from NODE_EXTRA_CA_CERTS.
const [url, , login] = process.argv.slice(2)

async function ask (path, body, type = 'application/json') {
  const headers = { authorization: `Basic ${btoa(login)}`, 'content-type': type }
  const response = await fetch(url + path, { method: body ? 'POST' : 'GET', headers, body: JSON.stringify(body) })
  if (!response.ok) throw new Error(`${path}: ${await response.text()}`)
  return response.json()
}

async function main () {
  console.log(String((await fetch(`${url}/subjects`)).status))
  const { id } = await ask('/subjects/alice-value/versions', { schema: '"string"' })
  await ask('/topics/alice', { value_schema_id: id, records: [{ value: 'from node' }] }, 'application/vnd.kafka.avro.v2+json')
  console.log(JSON.stringify(await ask('/topics/alice/records')))
}

main()
