package cli

import (
	"strings"
	"testing"

	"ottla/internal/cli"
)

const (
	applyInput = "apply --execute -f - < "
	pruneInput = "apply --execute --prune -f - < "
	unchanged  = "Nothing to change. exit 0$"
)

func (s *site) export() string {
	s.Helper()
	code, out, errs := call(s.T, cli.Streams{Env: s.env}, strings.Fields("export"+s.flags)...)
	if code != 0 {
		s.Fatalf("export: exit %d, %s", code, errs)
	}
	return out
}

func TestApplyMirror(t *testing.T) {
	t.Parallel()
	from, to, fresh := startSite(t, nil), startSite(t, nil), startSite(t, nil)
	from.want("topic create orders -c retention.ms=-1", succeeds)
	from.want(`schema create orders-value --type avro < "int"`, succeeds)
	mirror := func(more string) string {
		return "mirrors: [{name: m, from: [" + from.node.Addr() + "]" + more + "}]\n"
	}
	for entry, mistake := range map[string]string{
		", rateBytes: fast": "rateBytes must be a size", ", topics: []": "would copy all", ", loginFile: missing": "no such file",
		", loginFile: " + to.file("empty", ""): "has no security.protocol", ", password: x": "password",
	} {
		to.want(applyInput+mirror(entry), mistake, "exit 2$")
	}
	to.want(applyInput+mirror("")+"topics: [{name: orders}]", "REFUSED: .*the mirror m copies a topic of this name", "Made 0 of 2")
	first := mirror(", exclude: [tmp.*], rateBytes: 10 MiB, configs: {segment.ms: 1 day}")
	to.want("apply -f - < "+first, "create mirror m from: .* rateBytes: 10 MiB Nothing was changed")
	to.want("mirror status", "has no mirror")
	to.want(applyInput+first+`topics: [{name: own}]`+"\n"+`schemas: [{subject: s, versions: [{schema: '"long"'}]}]`, "the schemas are left as they are", "Made 2 of 2", succeeds)
	to.await("schema list", "orders-value")
	to.want(pruneInput+first, unchanged)
	to.want(applyInput+mirror(", exclude: [tmp.*], configs: {segment.ms: 1 day}"), "update mirror m rateBytes: 10 MiB -> no limit Made 1", succeeds)

	to.want(pruneInput+"{topics: [{name: own}], schemas: [], mirrors: []}", "mirror m is not in the file, and stays", unchanged)
	listed := "topics: [{name: own}, {name: orders, partitions: 5, configs: {segment.bytes: 2 MiB}}]"
	to.want(pruneInput+listed, "keeps the 1 partition that", "update topic orders segment.bytes: [^:]* -> 2 MiB Made 1 of 1")
	to.want("topic config orders --overrides", "retention.ms -1")

	exported := to.export()
	if p := lacking(exported, []string{"name: own", "name: m", "segment.ms: 1 day", "!orders"}); p != "" {
		t.Errorf("want %s in:\n%s", p, exported)
	}
	to.want(pruneInput+exported, unchanged)
	fresh.want(pruneInput+exported, "Made 2 of 2", succeeds)
	fresh.await("mirror status", "_schemas mirroring .* orders mirroring", succeeds)

	to.want("mirror failover m --execute", succeeds)
	to.await(pruneInput+exported, "mirror m is promoted", unchanged)
	to.await("export", "name: orders", "subject: orders-value", "!mirrors:", succeeds)
}

func TestExportOfAPartlyPromotedMirror(t *testing.T) {
	t.Parallel()
	from, to, fresh := startSite(t, nil), startSite(t, nil), startSite(t, nil)
	from.want("topic create early late", succeeds)
	to.want(applyInput+"mirrors: [{name: m, from: ["+from.node.Addr()+"]}]", succeeds)
	to.await("mirror status", "early mirroring .* late mirroring", succeeds)
	to.want("mirror failover m --topic early --execute", succeeds)
	exported := to.export()
	to.want(pruneInput+exported, unchanged)
	fresh.want(applyInput+exported, "create topic early", succeeds)
	fresh.await("mirror status", "late mirroring", "early: the mirror does not select it", "!early mirroring", succeeds)
}

func TestApplyLeavesMirroredACLs(t *testing.T) {
	t.Parallel()
	from, to := startSite(t, withAuthorizer), startSite(t, withAuthorizer)
	from.want(applyInput+"acls: [{principal: ann, topic: orders, allow: [read]}]", succeeds)
	to.want(applyInput+"{acls: [{principal: bob, cluster: true, allow: [describe]}], mirrors: [{name: m, acls: true, from: ["+from.node.Addr()+"]}]}", succeeds)
	to.await("acl list", "User:ann")
	to.want("export", "ACLs of topics, groups and transactional ids are left out", "User:bob", "!User:ann")
	to.want(pruneInput+"acls: []", "not pruning 1 ACL of", "delete acl .*User:bob.* Made 1 of 1", succeeds)
	to.want("acl list", "User:ann", "!User:bob")
}

// TestPruneWithoutSeeingMirrors takes the caller's rights on the cluster: its first ACL closes it to all others.
func TestPruneWithoutSeeingMirrors(t *testing.T) {
	t.Parallel()
	from, to := startSite(t, nil), startSite(t, map[string]string{"authorizer.class.name": withAuthorizer["authorizer.class.name"], "allow.everyone.if.no.acl.found": "true"})
	from.want("topic create orders", succeeds)
	to.want("mirror create m --from "+from.node.Addr(), succeeds)
	to.want(applyInput+"{topics: [{name: own}], acls: [{principal: admin, cluster: true, allow: [all]}]}", succeeds)
	to.await("mirror status", "CLUSTER_AUTHORIZATION_FAILED")
	to.want(pruneInput+"topics: []", "delete topic own", "!orders", "Made 1 of 1")
}

func TestApplyMirrorAtStart(t *testing.T) {
	t.Parallel()
	from := startSite(t, nil)
	from.want("produce orders < a\n", succeeds)
	login := from.file("source.properties", "security.protocol=PLAINTEXT\n")
	file := from.file("cluster.yaml", "mirrors: [{name: m, from: ["+from.node.Addr()+"], loginFile: "+login+"}]\ntopics: [{name: orders, configs: {segment.ms: 1 day}}]")
	to := &site{T: t, flags: " -b " + startServe(t, "--data", t.TempDir(), "--apply", file).Bootstrap}
	to.await("topic config orders --overrides", "ottla.mirror.name m", "segment.ms 86400000")
	to.await("consume orders -e", "^a exit 0")
}
