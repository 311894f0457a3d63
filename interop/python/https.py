"""Confluent's registry client and urllib against the HTTP listener: https.py URL CA USER:PASSWORD. See TestHTTPS."""
import base64
import json
import ssl
import sys
from urllib.error import HTTPError
from urllib.request import Request, urlopen

from confluent_kafka.schema_registry import Schema, SchemaRegistryClient

url, ca, login = sys.argv[1:]
trust = ssl.create_default_context(cafile=ca)
try:
    urlopen(f"{url}/subjects", context=trust)
except HTTPError as refusal:
    print(refusal.code)

registry = SchemaRegistryClient({"url": url, "ssl.ca.location": ca, "basic.auth.user.info": login, "timeout": 120})
schema_id = registry.register_schema("alice-value", Schema('"string"', "AVRO"))
headers = {"Authorization": b"Basic " + base64.b64encode(login.encode()), "Content-Type": "application/vnd.kafka.avro.v2+json"}
body = json.dumps({"value_schema_id": schema_id, "records": [{"value": "from python"}]}).encode()
for request in Request(f"{url}/topics/alice", body, headers), Request(f"{url}/topics/alice/records", None, headers):
    print(urlopen(request, context=trust).read().decode())
