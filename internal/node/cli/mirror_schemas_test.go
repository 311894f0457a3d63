package cli

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestMirroredRegistry(t *testing.T) {
	t.Parallel()
	from, to, taken := startSite(t, nil), startSite(t, nil), startSite(t, nil)
	from.want(`schema create a --type avro < "int"`, "has id 1")
	from.want("produce orders < a\n", succeeds)
	create := "mirror create m --from " + from.node.Addr()

	taken.want(`schema create own --type avro < "string"`, "has id 1")
	taken.want(create, "this cluster has schemas of its own", "exit 1$")
	taken.want("topic list", "!orders", succeeds)
	taken.want("mirror status", "has no mirror")

	to.want("/subjects", `^\[\]`) // the registry has seen the cluster without the topic
	to.want(create, succeeds)
	from.want(`schema create b --type avro < "long"`, "has id 2")
	to.await("/schemas/ids/2", "long", "status 200$")
	to.want("/subjects", `\["a","b"\]`)
	to.want(`schema create a --type avro < "int"`, "has id 1", succeeds)
	for _, change := range []string{`schema create c --type avro < "float"`, "schema mode --set readonly"} {
		to.want(change, "read-only, because the mirror m copies .* 'ottla mirror status m'", "exit 1$")
	}

	to.want("mirror promote m --execute", "!warning", succeeds)
	to.want(`schema create c --type avro < "float"`, "has id 3")
	to.want("/schemas/ids/1", "int")
}

// hostedRegistry has another spelling than Ottla, a reference to a higher id, a deleted subject and a context.
func hostedRegistry(t *testing.T) string {
	answers := map[string]any{
		"/subjects?deleted=true": []string{"order", "a/b", "gone", "odd", ":.eu:order"},
		"/config":                map[string]string{"compatibilityLevel": "BACKWARD"},
		"/config/order":          map[string]string{"compatibilityLevel": "NONE"},
	}
	for subject, v := range map[string]map[string]any{
		"order": {
			"id": 100001, "schema": `{ "type": "record", "name": "Order", "fields": [ {"name": "item", "type": "Item"} ] }`,
			"references": []any{map[string]any{"name": "Item", "subject": "a/b", "version": 3}}, "metadata": map[string]any{"properties": map[string]string{"owner": "shop"}},
		},
		"a/b":        {"id": 100002, "schema": `{ "type": "record", "name": "Item", "fields": [] }`},
		"gone":       {"id": 100003, "schemaType": "PROTOBUF", "schema": `syntax="proto3";   message Gone{}`},
		"odd":        {"id": 100000, "schemaType": "PROTOBUF", "schema": `package my/db; message Odd {}`},
		":.eu:order": {"id": 100001, "schema": `"string"`},
	} {
		path := "/subjects/" + subject + "/versions"
		if answers[path+"?deleted=true"], answers[path+"/3?deleted=true"] = []int{3}, v; subject != "gone" {
			answers[path] = []int{3}
		}
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		answer, known := answers[strings.TrimSuffix(r.URL.Path+"?"+r.URL.RawQuery, "?")]
		if _, password, _ := r.BasicAuth(); password != "secret" {
			w.WriteHeader(http.StatusUnauthorized)
		} else if !known || r.Method != http.MethodGet {
			w.WriteHeader(http.StatusNotFound)
		}
		json.NewEncoder(w).Encode(answer)
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func TestMirrorSchemas(t *testing.T) {
	t.Parallel()
	to, hosted := startSite(t, nil), hostedRegistry(t)
	plan := "mirror schemas --from-config " + to.file("hosted.properties", "schema.registry.url="+hosted+"\nbasic.auth.user.info=key:secret\n")
	to.want("mirror schemas", "--from-registry must name", "exit 2$")
	to.want("mirror schemas --from-registry "+hosted, "reading the source's registry", "exit 1$")
	to.want(plan, "would copy 5 of the source's 5 versions, 1 soft deletion and 1 compatibility level", "cannot parse subject odd, version 3: .*syntax error", "!parse subject order", succeeds)
	to.want("/subjects", `^\[\]`)

	to.want(plan+" --execute", "^Copied 5 of", "'ottla schema mode --set readwrite'", "'ottla schema mode :.eu: --set readwrite'", succeeds)
	to.want("/subjects/order/versions/3", `"id":100001`, `"owner":"shop"`)
	to.want("/subjects/:.eu:order/versions/3", `"id":100001`, "string")
	to.want("/schemas/ids/100003", "Gone")
	to.want("/subjects", "a/b", "!gone")
	to.want("/config/order", "NONE")
	to.want("/schemas/ids/100000", "my/db")
	to.await("cluster health", `cannot parse 1 of its schemas.*"odd" version 3.*\[schemas_unparsed\]`)
	to.want(plan+" --execute", "^Copied 0 of the source's 5 versions, 0 soft deletions and 0 compat", succeeds)

	to.want(`schema create a/b --type avro < {"type":"record","name":"Item","fields":[]}`, "has id 100002")
	to.want(`schema create new --type avro < "int"`, "import mode", "exit 1$")
	to.want("schema mode --set readwrite", succeeds)
	to.want(`schema create new --type avro < "int"`, "has id 100004")
	to.want("schema delete odd", succeeds)
	to.await("cluster health", "!schemas_unparsed")
}

func TestMirrorSchemasRefusesAClash(t *testing.T) {
	t.Parallel()
	from, to := startSite(t, nil), startSite(t, nil)
	from.want(`schema create a --type avro < "int"`, "has id 1")
	from.want(`schema create b --type avro < "long"`, "has id 2")
	from.want(`schema create c --type avro < "float"`, "has id 3")
	to.want(`schema create b --type avro < "string"`, "has id 1")
	to.want("mirror schemas --execute --from-registry "+from.url,
		`subject a, version 1: its id 1 belongs to another schema here`, `subject b, version 1: it has the id 1 here, and 2 in the source`, "exit 1$")
	to.want("/subjects", `^\["b"\]`)
	to.want("/mode", "READWRITE")
}
