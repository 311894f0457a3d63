package broker

import (
	"encoding/json"
	"log/slog"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/backup/restore"
	"ottla/internal/protocol"
)

// noteErasure says that the key of all test records is erased.
func (r *tierRig) noteErasure(topic string, partition int32, offset int64) {
	r.Helper()
	text, _ := json.Marshal(protocol.Erasure{Topic: topic, Keys: []protocol.ErasedKey{{Hash: protocol.HashKey([]byte("k")), Partition: partition, Offset: offset}}})
	req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}
	req.UnknownTags.Set(protocol.ErasureTag, text)
	if problem, answered := protocol.Tag(&ask[*kmsg.MetadataResponse](r.connect(1), 12, req).UnknownTags, protocol.ErasureTag); !answered || len(problem) > 0 {
		r.Fatalf("answered %v: %s", answered, problem)
	}
}

func TestAllReplicasOfATieredTopicLackAnErasedKey(t *testing.T) {
	t.Parallel()
	for name, stale := range map[string]bool{"the point is older": false, "it has the erasure, but not the tombstone": true} {
		t.Run(name, func(t *testing.T) {
			withBackup(t, 3, func(t *testing.T, r *tierRig) {
				r.create("segment.ms", "1000")
				for range 3 {
					r.leaderOf("t").mustProduce("t", 0, "secret")
					elapse(time.Minute)
				}
				name := r.awaitPoint()
				r.noteErasure("t", 0, 3)
				if newest := r.awaitPoint(); stale {
					name = newest
				}
				r.powerOff(r.running()...)
				n := r.plan(name, 3)
				report, err := restore.Node(t.Context(), restore.Options{
					Plan: n.plan, Draft: true, DryRun: true, Source: n.source, Target: n.bucket, Config: n.configOf(9), FS: n.world(9).faults, Now: time.Now, Log: slog.New(n.world(9).log),
				})
				n.world(9).must(err)
				n.plan = report.Plan
				restored := n.run()
				restored.leaderOf("t").mustProduce("t", 0, "new")
				for _, id := range slices.Collect(maps.Keys(restored.nodes)) {
					if id == 9 {
						continue
					}
					c := restored.connect(id)
					restored.await("only the new record", func() bool {
						got, _ := c.fetch("t", 0)
						return slices.Equal(got, []string{"new"})
					})
				}
			})
		})
	}
}

func TestErasureIsKeptWhileAPointPrecedesIt(t *testing.T) {
	t.Parallel()
	withBackup(t, 1, func(t *testing.T, r *tierRig) {
		r.create(untiered...)
		r.leaderOf("t").mustProduce("t", 0, "secret")
		before := r.awaitPoint()
		r.noteErasure("t", -1, 0)
		r.await("the end of the erasure", func() bool {
			r.leaderOf("t").mustProduce("t", 0, "more")
			elapse(200 * time.Millisecond)
			return r.image().CountErasures() == 0
		})
		if slices.Contains(r.points(), before) {
			t.Error("the erasure is forgotten, but the point before it is still there")
		}
	}, "ottla.backup.retention.ms=20000", "ottla.bucket.check.interval.ms=5000", "remote.log.manager.task.interval.ms=1000")
}
