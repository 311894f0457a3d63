package share

import (
	"errors"
	"log/slog"
	"testing"

	"ottla/internal/protocol"
	"ottla/internal/record"
	"ottla/internal/replica"
	"ottla/internal/service"
	"ottla/internal/storage"
)

func TestDamagedRecordsAreNotCopied(t *testing.T) {
	b := record.NewBuilder(record.BuilderOptions{})
	b.Append(1, []byte("key"), []byte("value"))
	batch, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	p := &partition{m: &Manager{options: &Options{Host: service.Host{Log: slog.New(slog.DiscardHandler)}}}, replica: new(replica.Partition)}
	slice := storage.MemorySlice(batch, func() {})
	read := func() (records int, err error) {
		err = p.eachRecord(Region{slice: &slice, length: len(batch)}, func(*record.Record) bool {
			records++
			return true
		})
		return records, err
	}
	if records, err := read(); records != 1 || err != nil {
		t.Fatalf("an intact batch gives %d records and %v", records, err)
	}
	batch[len(batch)-2]++ // in the value, so the record still parses
	if records, err := read(); records != 0 || !errors.Is(err, protocol.CorruptMessage) {
		t.Errorf("a damaged batch gives %d records and %v", records, err)
	}
}
