package cli

import (
	"regexp"
	"testing"
)

func TestReversalKeepsSchemasAndSurvivesPruning(t *testing.T) {
	t.Parallel()
	a, b := startSite(t, nil), startSite(t, nil)
	schema := func(field string) string {
		return ` --type avro < {"type":"record","name":"R","fields":[{"name":"` + field + `","type":"long","default":0}]}`
	}
	a.want("topic create orders", succeeds)
	a.want("schema create orders-value"+schema("id"), "has id 1")
	b.want("mirror create m --from "+a.node.Addr(), succeeds)
	b.await("/schemas/ids/1", "status 200$")
	b.want("mirror pause m", succeeds)
	a.want("schema create orders-value"+schema("cents"), "has id 2")
	a.want("produce orders --schema latest < {\"cents\":500}\n", succeeds)
	b.want("mirror failover m --execute", succeeds)
	b.want("schema create users-value"+schema("userId"), "has id 10002")

	reversed := a.want("mirror reverse m --execute --from "+b.node.Addr(), "gets 1 schema that only this cluster has", succeeds)
	saved := regexp.MustCompile(`_saved\.orders\.unmirrored-\w+`).FindString(reversed)
	a.await("/schemas/ids/10002", "userId")
	a.await("consume "+saved+" -o beginning -e", `"cents": ?500`)
	b.want("/subjects/orders-value/versions", `^\[1\]`)

	prune := "apply --prune --execute -f "
	a.want(prune+a.file("a.yaml", "topics:\n- name: other\n"), succeeds)
	a.want("topic list", saved)
	b.want(prune+b.file("b.yaml", "topics:\n- name: other\n"), "topic orders is kept", succeeds)
	b.want("export", "orders", "!prune", succeeds)
	b.want(prune+b.file("b.yaml", "topics:\n- name: other\n- name: orders\n"), succeeds)
	b.want(prune+b.file("b.yaml", "topics:\n- name: other\n"), succeeds)
	b.want("topic list", "!orders")
}

func TestReversalKeepsAFirstSchemaThatWasNotCopied(t *testing.T) {
	t.Parallel()
	a, b := startSite(t, nil), startSite(t, nil)
	a.want("topic create orders stock", succeeds)
	b.want("mirror create m --from "+a.node.Addr(), succeeds)
	b.want("mirror pause m", succeeds)
	a.want(`schema create orders-value --type avro < "long"`, "has id 1")
	b.want("mirror failover m --execute", succeeds)
	b.want(`schema create users-value --type avro < "string"`, "has id 10001")
	a.want("mirror reverse m --execute --exclude stock --from "+b.node.Addr(), "stock: it is excluded, so both sides take records", succeeds)
	a.await("/schemas/ids/10001", "string")
	a.await("/schemas/ids/1", "long")
}
