package replica_test

import (
	"testing"
	"testing/synctest"

	"ottla/internal/metadata"
	"ottla/internal/record"
	"ottla/internal/replica"
	"ottla/internal/testkit/replicatest"
	"ottla/internal/vfs"
)

func TestPromoteHoldsAppends(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := replicatest.Start(t)
		n.Commit(n.Topic("t", metadata.UUID{1}, 1)...)
		p, err := n.Replicas.Partition("t", 0)
		if err != nil {
			t.Fatal(err)
		}
		write := func() {
			b := record.NewBuilder(record.BuilderOptions{})
			b.Append(0, nil, nil)
			batch, _ := b.Build() // Append reports a bad batch
			if _, err := p.Append(batch, replica.AppendOptions{Acks: replica.AcksAll}); err != nil {
				t.Error(err)
			}
		}
		write()
		f, err := n.Storage.NewFuture(p.Log(), p.Log().DirID())
		if err != nil {
			t.Fatal(err)
		}
		n.Faults.Add(vfs.Rule{Op: vfs.OpRename, Path: ".ottla_complete", Hook: func(vfs.Event) {
			go write() // after the last batch was copied
			synctest.Wait()
		}})
		if err := n.Replicas.Promote(p, f, nil); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if p.HighWatermark() != 2 || p.Log().EndOffset() != 2 {
			t.Errorf("high watermark %d, log end %d", p.HighWatermark(), p.Log().EndOffset())
		}
	})
}
