# curl against the HTTP listener: https.sh URL CA USER:PASSWORD. See TestHTTPS.
set -eu
url=$1 ca=$2 login=$3
ask() { curl -sS --fail --cacert "$ca" -u "$login" "$@"; }

curl -sS --cacert "$ca" -o /dev/null -w '%{http_code}\n' "$url/subjects"
id=$(ask "$url/subjects/alice-value/versions" -H 'Content-Type: application/json' -d '{"schema": "\"string\""}' | sed 's/.*"id":\([0-9]*\).*/\1/')
ask "$url/topics/alice" -H 'Content-Type: application/vnd.kafka.avro.v2+json' -d '{"value_schema_id": '"$id"', "records": [{"value": "from curl"}]}'
ask "$url/topics/alice/records"
