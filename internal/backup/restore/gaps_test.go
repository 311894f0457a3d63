package restore

import (
	"log/slog"
	"slices"
	"testing"
	"time"

	"ottla/internal/backup/point"
	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/record"
	"ottla/internal/storage"
	"ottla/internal/tier/extent"
	"ottla/internal/vfs"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Three transactions are open at a gap of one offset. Any of them may have been aborted there.
func TestShortGapAbortsAllOpenTransactions(t *testing.T) {
	cfg, err := config.Load(config.Sources{Flags: map[string]string{"log.dirs": "/data"}})
	must(t, err)
	k := extent.Key{TopicID: metadata.UUID{9}}
	r := &restorer{
		Options: Options{Config: cfg, FS: vfs.NewMem(), Now: time.Now, Log: slog.New(slog.DiscardHandler)},
		codecs:  record.NewCodecs(), gaps: map[extent.Key][]gap{k: {{3, 4}}}, point: &point.Point{Change: &point.Change{}},
	}
	m, err := r.openStorage(t.Context())
	must(t, err)
	defer m.Close(brokerEpoch)
	c, err := cfg.Topic(nil)
	must(t, err)
	log, err := m.Create(storage.TopicPartition{Topic: "t", TopicID: k.TopicID}, c, metadata.UUID{})
	must(t, err)
	write := func(offset, producer int64) {
		b := record.NewBuilder(record.BuilderOptions{BaseOffset: offset, Transactional: true, Producer: &record.ProducerInfo{ID: producer}})
		b.Append(1, nil, []byte("v"))
		batch, err := b.Build()
		must(t, err)
		must(t, r.append(log, k, batch))
	}
	commit := func(offset, producer int64) {
		marker, err := point.Marker(offset, 0, storage.ProducerState{ProducerID: producer}, true)
		must(t, err)
		must(t, r.append(log, k, marker))
	}
	write(0, 1)
	write(1, 2)
	write(2, 3)
	commit(4, 2)
	write(5, 2)
	commit(6, 2)
	must(t, r.endTransactions(log, k))

	aborted, err := log.AbortedBetween(0, log.EndOffset())
	must(t, err)
	var got [][2]int64
	for _, a := range aborted {
		got = append(got, [2]int64{a.First, a.Last})
	}
	if want := [][2]int64{{0, 3}, {1, 4}, {2, 7}}; !slices.Equal(got, want) || len(log.OpenTransactions()) > 0 {
		t.Errorf("aborted %v, want %v; open %v", got, want, log.OpenTransactions())
	}
}
