package inspect

import (
	"bytes"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"

	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// partitionCheck verifies one partition folder. It replays the batches and compares
// the result with the other files.
type partitionCheck struct {
	*verifier
	path     string
	clean    bool // closed cleanly
	epochs   logfile.EpochCache
	folder   logfile.Folder
	key      logfile.PartitionKey
	expected logfile.Expected

	lastID    logfile.SegmentID
	end       int64
	epoch     int32
	producers logfile.Producers
	// known is set if the producer replay started at the beginning of the log or from a
	// snapshot.
	known   bool
	aborted []logfile.AbortedTxn // in the current segment
	// compacted is set once offsets are missing between or within batches. The replayed
	// state may then be incomplete.
	compacted bool
	gaps      []logfile.Span // of offsets, between segments
	// left has the producers whose open transaction still has records in the log.
	left map[int64]bool
	// abortMarkers maps the offsets of the current segment's ABORT markers to the transactions that
	// they end.
	abortMarkers map[int64]endedTxn
}

// endedTxn is a transaction ended by an ABORT marker. records is set if any of its
// records remain.
type endedTxn struct {
	producerID int64
	records    bool
}

// partition verifies one folder and returns its offset range. clean is set if the log
// was closed cleanly.
func (v *verifier) partition(path string, key logfile.PartitionKey, clean bool) extent {
	f, err := logfile.ListFolder(v.FS, path)
	if v.failed(err) {
		return extent{}
	}
	p := &partitionCheck{verifier: v, path: path, key: key, clean: clean, folder: f, epoch: logfile.NoEpoch, left: make(map[int64]bool)}
	p.producers.Reset()
	p.expected = v.expect(path, key)
	p.topicID()
	p.removals()
	if len(f.Bases) == 0 {
		p.end, _ = p.expected.LogStart(f, nil)
	} else {
		p.readEpochs()
		p.end = f.Bases[0]
	}
	for i, base := range f.Bases {
		if !v.done() {
			p.segment(base, i == len(f.Bases)-1)
		}
	}
	p.missing()
	reach := extent{end: p.end, point: p.expected.Point, epochStart: -1, compacted: p.compacted}
	if last, ok := p.epochs.Latest(); ok {
		reach.epochStart = p.epochs.Entries[0].Start
		if clean && last.Start > p.end {
			p.reportFile(p.file(logfile.LeaderEpochsFile), "P4", last.Start, "epoch %d begins behind the end of the log, %d", last.Epoch, p.end)
		}
	}
	p.snapshot(p.end)
	return reach
}

func (p *partitionCheck) file(name string) string { return filepath.Join(p.path, name) }

// topicID verifies partition.metadata. Only folders that predate topic ids lack it. A
// crash may leave it empty or truncated. The broker repairs it once it learns the id
// from the cluster.
func (p *partitionCheck) topicID() {
	name := p.file(logfile.PartitionMetadataFile)
	data, _ := p.readOptional(name)
	id, err := logfile.DecodePartitionMetadata(data)
	if err != nil && len(bytes.Trim(data, "\x00")) >= len(logfile.EncodePartitionMetadata(id)) {
		p.reportFile(name, "", -1, "%v", err)
	}
	if e := p.expected.Entry; e != nil && e.End > 0 && e.TopicID != [16]byte{} && id != e.TopicID {
		p.reportFile(name, "P17", -1, "it does not have the topic id %s", logfile.FormatID(e.TopicID))
	}
}

// removals verifies .ottla_removals, if it exists.
func (p *partitionCheck) removals() {
	name := p.file(logfile.RemovalsFile)
	if data, exists := p.readOptional(name); exists && logfile.CheckText(data) != nil {
		p.reportFile(name, "P17", -1, "%v", logfile.CheckText(data))
	}
}

// missing reports records that are not there: at the end, in segments between others, or, after a clean stop, before the first
// one. Without the inventory it skips a compacted log, in which Kafka leaves gaps.
func (p *partitionCheck) missing() {
	evicted, err := logfile.ReadEvicted(p.FS, p.path)
	if p.unreadable(p.file(logfile.TierFile), err) {
		return
	}
	p.judge()
	if p.expected.Entry != nil {
		p.compareRecorded(evicted.LocalStart)
		return
	}
	if p.compacted || len(p.folder.Bases) == 0 {
		return
	}
	for _, gap := range p.gaps {
		if gap.To > evicted.LocalStart { // otherwise a crash has interrupted the eviction
			p.reportFile(p.path, "P12", gap.From, "%s before the next segment", offsetsMissing(gap.From, gap.To))
		}
	}
	if list, first := p.epochs.Entries, p.folder.Bases[0]; p.clean && len(list) > 0 {
		if began := max(list[0].Start, evicted.LocalStart); began < first {
			p.reportFile(p.path, "P12", began, "the log began at offset %d, but its first segment begins at %d", began, first)
		}
	}
}

// readEpochs reads the leader epoch checkpoint, whose entries must ascend.
func (p *partitionCheck) readEpochs() {
	name := p.file(logfile.LeaderEpochsFile)
	data, err := vfs.ReadFile(p.FS, name)
	if !p.clean && errors.Is(err, fs.ErrNotExist) || p.unreadable(name, err) {
		return
	}
	list, err := logfile.DecodeEpochs(data)
	if err != nil {
		p.reportFile(name, "", -1, "%v", err)
		return
	}
	for i := 1; i < len(list); i++ {
		if e, before := list[i], list[i-1]; e.Epoch <= before.Epoch || e.Start <= before.Start {
			p.reportFile(name, "P4", e.Start, "epoch %d at %d follows epoch %d at %d", e.Epoch, e.Start, before.Epoch, before.Start)
			return
		}
	}
	p.epochs.Entries = list
}

// snapshot compares the producer snapshot at offset, if any, with the state replayed
// up to that offset. The replay continues from the snapshot if it may know less.
func (p *partitionCheck) snapshot(offset int64) {
	if !slices.Contains(p.folder.Snapshots, offset) {
		return
	}
	name := p.file(logfile.SegmentName(offset, logfile.SnapshotSuffix))
	data, err := vfs.ReadFile(p.FS, name)
	if p.unreadable(name, err) {
		return
	}
	list, why := logfile.DecodeSnapshot(data)
	if why != "" {
		p.reportFile(name, "", offset, "%s", why)
		return
	}
	if p.known {
		p.compareProducers(name, offset, list)
	}
	if !p.known || p.compacted {
		p.producers, p.known = logfile.ProducersOf(list), true
	}
}

// compareProducers reports producers whose snapshot entry differs from the replayed
// state. A producer missing on either side may have expired. After compaction the
// snapshot may be ahead of the replayed state, but never behind it.
func (p *partitionCheck) compareProducers(name string, offset int64, list []logfile.Producer) {
	for _, found := range list {
		want := p.producers.ByID[found.ID]
		if want == nil {
			continue
		}
		last, _ := want.Last()
		foundLast, _ := found.Last()
		same := found.Epoch == want.Epoch && last.LastSeq == foundLast.LastSeq && last.LastOffset == foundLast.LastOffset &&
			found.CoordinatorEpoch == want.CoordinatorEpoch && found.TxnFirst == want.TxnFirst
		if same || p.compacted && knowsMore(&found, want) {
			continue
		}
		p.reportFile(name, "T3", offset, "producer %d has epoch %d, sequence %d, offset %d, transaction %d; the batches say %d, %d, %d, %d",
			found.ID, found.Epoch, foundLast.LastSeq, foundLast.LastOffset, found.TxnFirst, want.Epoch, last.LastSeq, last.LastOffset, want.TxnFirst)
	}
}

// knowsMore reports whether p can be the full state of x, where x was replayed from
// compacted batches.
func knowsMore(p, x *logfile.Producer) bool {
	last, _ := p.Last()
	less, _ := x.Last()
	behind := p.Epoch < x.Epoch || p.Epoch == x.Epoch && last.LastOffset < less.LastOffset
	opened := x.TxnFirst == logfile.NoOffset || p.TxnFirst != logfile.NoOffset && p.TxnFirst <= x.TxnFirst
	return !behind && opened && p.CoordinatorEpoch >= x.CoordinatorEpoch
}
