package broker

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/backup/point"
	"ottla/internal/config"
	"ottla/internal/controller"
	"ottla/internal/interbroker"
	"ottla/internal/metadata"
	"ottla/internal/objstore"
	"ottla/internal/protocol"
	"ottla/internal/replica"
)

// bringBack deletes a topic and begins its restore.
func (r *tierRig) bringBack(name point.Name, topic string, configs ...string) {
	r.Helper()
	c := r.to(r.running()[0])
	c.delete(topic)
	c.mustCreate(topic, 1, append([]string{config.RestoreFrom, point.Topic{Point: name, Name: topic}.String()}, configs...)...)
	r.settle()
}

func (r *tierRig) awaitRestored(topic string) {
	r.Helper()
	r.await("the restore of "+topic, func() bool { return !controller.Restoring(r.image(), topic) })
	r.settle()
}

func TestTieredTopicIsRestoredThroughAFailoverOnLittleDisk(t *testing.T) {
	t.Parallel()
	withBackup(t, 3, func(t *testing.T, r *tierRig) {
		configs := []string{"remote.storage.enable", "true", "internal.segment.bytes", "9000", "local.retention.bytes", "1"}
		r.create(configs...)
		for i := range 80 {
			r.put("k", strings.Repeat(string(rune('0'+i)), 4000), time.Now().UnixMilli())
		}
		r.awaitEvicted()
		r.deleteRecords(3)
		r.bringBack(r.awaitPoint(), "t", configs...)
		var largest int64
		reach := func(offset int64) {
			r.await("more records", func() bool {
				log := r.logOn(r.leader())
				local, _ := log.BytesFrom(log.LocalStartOffset())
				largest = max(largest, local)
				return log.EndOffset() >= offset
			})
		}
		reach(20)
		c := r.to(r.leader())
		_, produced := c.produce("t", 0, "early")
		_, fetched := c.fetchOnward("t", 0, 10)
		if listed := r.offsetAt(replica.Latest).ErrorCode; produced != protocol.NotLeaderOrFollower || fetched != produced || listed == 0 {
			t.Errorf("a half-restored topic answers %v, %v, %v", produced, fetched, listed)
		}
		replace := &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t"}}}
		for i := 0; i < len(configs); i += 2 {
			replace.Resources[0].Configs = append(replace.Resources[0].Configs, kmsg.AlterConfigsRequestResourceConfig{Name: configs[i], Value: &configs[i+1]})
		}
		wantCode(t, "replacing its configs", ask[*kmsg.AlterConfigsResponse](c, 2, replace).Resources[0].ErrorCode, protocol.None)
		wantCode(t, "opening it", int16(c.deleteConfig(kmsg.ConfigResourceTypeTopic, "t", config.RestoreFrom)), protocol.InvalidConfig)
		if _, closed := r.image().Config(metadata.ResourceTopic, "t", config.RestoreFrom); !closed {
			t.Error("new configs have opened a half-restored topic")
		}
		r.powerOff(r.leader())
		reach(80)
		r.awaitRestored("t")
		if largest > 80*4000/2 { // a follower evicts a little later
			t.Errorf("%d bytes were on disk", largest)
		}
		r.send(1)
		r.wantAll(3)
		r.rebuild(1).wantAll(3)
	}, "ottla.bucket.extent.bytes=9000", "ottla.backup.retention.ms=3000")
}

func TestRestoredTopicEndsItsTransactionsAsDecided(t *testing.T) {
	t.Parallel()
	withBackup(t, 3, func(t *testing.T, r *tierRig) {
		x := r.transactor()
		x.work(1)
		x.ok(x.end(true))
		x.work(2)
		ongoing := r.awaitPoint()
		r.alter(kmsg.ConfigResourceTypeTopic, "b", "min.insync.replicas", "3")
		r.stop(3) // b takes no marker
		x.ok(x.end(true))
		prepared := r.awaitPoint()
		for name, want := range map[point.Name][]string{ongoing: {"1"}, prepared: {"1", "2"}} {
			r.bringBack(name, "b")
			r.awaitRestored("b")
			p, _ := r.nodes[r.image().TopicByName("b").Partition(0).Leader].replicas.Partition("b", 0)
			if open, got := p.Log().OpenTransactions(), x.read("b", 0); len(open) > 0 || !slices.Equal(got, want) {
				t.Errorf("got %v and the open transactions %v, want %v", got, open, want)
			}
		}
	})
}

func TestCompactedAndEmptyTopicsAreRestoredAtTheirOffsets(t *testing.T) {
	t.Parallel()
	withBackup(t, 1, func(t *testing.T, r *tierRig) {
		for _, tiered := range []string{"false", "true"} {
			configs := slices.Concat(evictAll, []string{"remote.storage.enable", tiered, "cleanup.policy", "compact,delete", "min.cleanable.dirty.ratio", "0.01"})
			r.create(configs...)
			r.put("first", "v", time.Now().UnixMilli())
			r.send(30)
			elapse(5 * time.Second)
			r.bringBack(r.awaitPoint(), "t", configs...)
			r.awaitRestored("t")
			r.send(1)
			if left := r.wantState(map[string]string{"first": "v", "k": r.sent[31]}); left > 10 {
				t.Errorf("%d records were not compacted", left)
			}
			r.deleteRecords(32)
			name := r.awaitPoint()
			r.plan(name, 1).run().send(1)
			r.bringBack(name, "t", configs...)
			r.awaitRestored("t")
			r.send(1)
			r.wantAll(32)
			r.awaitPoint()
			r.to(1).delete("t")
		}
		r.wantIntact()
	})
}

func TestRestoreOfATopicNamesDamageAndKeepsItsPoint(t *testing.T) {
	t.Parallel()
	withBackup(t, 1, func(_ *testing.T, r *tierRig) {
		r.to(1).mustCreate("t", 1)
		r.send(3)
		name := r.awaitPoint()
		r.bucket.SetHook(func(_ context.Context, call objstore.Call) (f objstore.Fault) {
			if strings.Contains(call.Key, "/packs/") {
				f.Body = func(b []byte) ([]byte, error) { b[0]++; return b, nil }
			}
			return f
		})
		r.bringBack(name, "t")
		r.await("the problem", func() bool {
			problem, _ := r.image().Config(metadata.ResourceTopic, "t", config.RestoreProblem)
			return strings.Contains(problem, "packs/"+name.Series.String())
		})
		elapse(20 * time.Second)
		r.bucket.SetHook(nil)
		r.awaitRestored("t")
		r.wantAll(0)
		r.await("the expiry", func() bool { return !slices.Contains(r.points(), name) })
	}, shortBackup)
}

func TestRestoreOfATopicNeedsAlterOnTheCluster(t *testing.T) {
	t.Parallel()
	withAuthorizer(t, func(t *testing.T, g *guarded) {
		g.admin.createACLs(forAlice(acl.Cluster, acl.Create), forAlice(acl.Topic, acl.AlterConfigs))
		alice, from := g.as("User:alice", "PLAINTEXT"), point.Topic{Name: "secret"}.String()
		wantCode(t, "create", int16(alice.create("copy", 1, config.RestoreFrom, from)), protocol.ClusterAuthorizationFailed)
		alter := &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "topic", Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: config.RestoreFrom, Value: &from}},
		}}}
		wantCode(t, "alter", ask[*kmsg.AlterConfigsResponse](alice, 2, alter).Resources[0].ErrorCode, protocol.InvalidConfig)
		for _, listener := range []string{"PLAINTEXT", "CONTROLLER"} {
			conn := interbroker.New(g.as("User:alice", listener).conn, "alice")
			response, err := conn.RoundTrip(t.Context(), interbroker.API{Key: protocol.BackupRequest}, slices.Clip)
			g.must(err)
			_, err = protocol.ParseResult(response)
			wantCode(t, "the request of a broker", int16(protocol.CodeOf(err)), protocol.ClusterAuthorizationFailed)
		}
		g.admin.createACLs(forAlice(acl.Cluster, acl.Alter))
		wantCode(t, "an internal topic", int16(alice.create("_schemas", 1, config.RestoreFrom, from)), protocol.InvalidConfig)
		alice.mustCreate("copy", 1, config.RestoreFrom, from)
	}, "ottla.bucket.url=file:///bucket", "ottla.backup.enable=true")
}

func TestRestoreOfATieredTopicDoesNotWaitForFullExtents(t *testing.T) {
	t.Parallel()
	withBackup(t, 1, func(_ *testing.T, r *tierRig) {
		configs := []string{"remote.storage.enable", "true", "internal.segment.bytes", "30000"}
		r.create(configs...)
		for range 6 {
			r.put("k", strings.Repeat("v", 13000), time.Now().UnixMilli())
			r.awaitPoint()
		}
		r.bringBack(r.awaitPoint(), "t", configs...)
		r.awaitRestored("t")
		r.wantAll(0)
	}, "ottla.bucket.extent.bytes=20000", "remote.log.manager.task.interval.ms=3600000", "log.retention.check.interval.ms=3600000")
}
