package tier

import (
	"errors"
	"testing"
	"time"

	"ottla/internal/metadata"
	"ottla/internal/record"
	"ottla/internal/storage"
	"ottla/internal/testkit/replicatest"
	"ottla/internal/vfs"
)

func TestBodyNoticesDamageAfterItsBatchesWereChecked(t *testing.T) {
	n := replicatest.Start(t)
	n.Commit(n.Topic("t", metadata.UUID{1}, 1)...)
	log, builder := n.Storage.Log("t", 0), record.NewBuilder(record.BuilderOptions{})
	builder.Append(time.Now().UnixMilli(), nil, []byte("value"))
	batch, _ := builder.Build()
	_, err := log.AppendAsLeader(batch, storage.AppendOptions{Origin: record.Client})
	var b body
	defer b.release()
	if err := errors.Join(err, b.fill(log, 0, 1, 1000, func(record.Batch) error { return nil }), b.unchanged()); err != nil {
		t.Fatal(err)
	}
	n.Faults.Add(vfs.DamageOnRead(n.Faults, "*.log", record.HeaderLen))
	if err := b.unchanged(); !errors.Is(err, vfs.ErrDiffers) {
		t.Errorf("after the damage: %v", err)
	}
}
