package inspect

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"path/filepath"
	"slices"
	"strings"

	"ottla/internal/record"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// Problem is something on disk that breaks an invariant.
type Problem struct {
	// File is the path of the file, or of the folder.
	File string
	// Invariant is the invariant's number, such as P9. It is empty for a file that cannot
	// be parsed.
	Invariant string
	// Segment is the segment's base offset, Offset the record or batch offset, and Pos the
	// byte position in the file. Each is -1 if it does not apply.
	Segment, Offset, Pos int64
	Message              string
}

// String returns one human-readable line.
func (p Problem) String() string {
	var b strings.Builder
	b.WriteString(p.File)
	if p.Pos >= 0 {
		fmt.Fprintf(&b, " at byte %d", p.Pos)
	}
	if p.Offset >= 0 {
		fmt.Fprintf(&b, " (offset %d)", p.Offset)
	}
	b.WriteString(": " + p.Message)
	if p.Invariant != "" {
		b.WriteString(" [" + p.Invariant + "]")
	}
	return b.String()
}

// VerifyOptions configures Verify.
type VerifyOptions struct {
	FS     vfs.FS
	Codecs *record.Codecs
	// Headers skips the records inside batches. CRCs and headers are still checked.
	Headers bool
	// MetadataDir is the node's metadata.log.dir, if that is not the dir to verify. It tells whether
	// the inventory is valid.
	MetadataDir string
	// OtherDirs are the node's other log dirs, which show whether this one is an older copy, or a folder was moved.
	OtherDirs []string
	// Limit is the number of problems after which Verify stops. 0 means 1,000.
	Limit int
}

const defaultProblems = 1000

// Verify checks every invariant of a log dir or a single partition folder of a stopped
// Ottla or Kafka node. It changes nothing. Some invariants are checked only after a
// clean stop: indexes without padding, and checkpoints within the log. File system
// failures are returned as the error, and damage as Problems.
//
//	batches     P2 ascending offsets, P4 leader epochs, P5 CRC, P6 offset
//	            deltas, P8 largest timestamp
//	segments    P12: none is missing, and none lacks flushed records
//	indexes     P9: every entry matches its batch, and none is missing at
//	            the end
//	producers   every snapshot is readable and equals the previous one plus the
//	            batches in between; likewise aborted transactions (T11)
//	epochs      P4: strictly ascending and consistent with the batches
//	checkpoints P1: start, recovery point, high watermark and the end of the
//	            compacted part are within the log; after a clean stop the
//	            recovery point is the log end, and the first leader epoch
//	            begins at the log start
//	inventory   P17: the checksums of the small files, and each log's topic id,
//	            start, end, gaps and leader epochs
//
// Checks on a compacted log are weaker. A snapshot may refer to removed batches, and a
// transaction index to transactions without records. The metadata log is checked like
// any other log. The other files in its folder belong to package raft.
func Verify(dir string, o VerifyOptions) ([]Problem, error) {
	if o.Limit == 0 {
		o.Limit = defaultProblems
	}
	v := &verifier{VerifyOptions: o, files: logfile.NewFileCache(o.FS, 0, 0), buf: make([]byte, logfile.ScanBytes)}
	err := v.dir(dir)
	if errors.Is(err, errEnoughProblems) {
		err = nil
	}
	return v.problems, err
}

var errEnoughProblems = errors.New("enough problems")

type verifier struct {
	VerifyOptions
	files    *logfile.FileCache
	buf      []byte
	problems []Problem
	// clean is set if the dir was stopped cleanly.
	clean bool
	// own is the log dir. It is zero for a partition's folder outside one.
	own    logDir
	others []logDir
	// journaled are the batches of its journal.
	journaled map[logfile.PartitionKey][]logfile.JournalBatch
}

// report adds a problem. At the limit, it returns an error that ends the scan.
func (v *verifier) report(p Problem) error {
	v.problems = append(v.problems, p)
	if len(v.problems) >= v.Limit {
		return errEnoughProblems
	}
	return nil
}

// dir verifies a log dir or a single partition folder.
func (v *verifier) dir(path string) error {
	if topic, partition, ok := logfile.ParsePartitionDir(filepath.Base(path)); ok {
		if _, err := v.FS.Stat(filepath.Join(path, logfile.MetaPropertiesFile)); errors.Is(err, fs.ErrNotExist) {
			return v.alone(path, logfile.PartitionKey{Topic: topic, Partition: partition})
		}
	}
	if err := v.identity(path); err != nil {
		return err
	}
	if err := v.readDirs(path); err != nil {
		return err
	}
	if err := v.inventory(path); err != nil {
		return err
	}
	if err := v.journal(path, nil); err != nil {
		return err
	}
	entries, err := v.FS.ReadDir(path)
	if err != nil {
		return err
	}
	logs := make(map[logfile.PartitionKey]extent)
	for _, e := range entries {
		topic, partition, ok := logfile.ParsePartitionDir(e.Name())
		if !e.IsDir() || !ok {
			continue
		}
		// The clean stop marker does not cover the metadata log, which raft opens and closes.
		found, err := v.partition(filepath.Join(path, e.Name()), v.clean && topic != logfile.MetadataTopic)
		if err != nil {
			return err
		}
		if topic != logfile.MetadataTopic {
			logs[logfile.PartitionKey{Topic: topic, Partition: partition}] = found
		}
	}
	if err := v.absent(); err != nil {
		return err
	}
	return v.checkpoints(path, logs)
}

// alone verifies a single partition folder. It also compares the folder with the journal and the evidence
// of the log dir around it.
func (v *verifier) alone(path string, key logfile.PartitionKey) error {
	dir := filepath.Join(path, "..")
	_, err := v.FS.Stat(filepath.Join(dir, logfile.MetaPropertiesFile))
	if err == nil && key.Topic != logfile.MetadataTopic {
		err = cmp.Or(v.readDirs(dir), v.journal(dir, &key))
	}
	if vfs.IgnoreNotExist(err) != nil {
		return err
	}
	_, err = v.partition(path, false)
	return err
}

// identity verifies meta.properties and the marker of a clean stop, whose
// content is empty or JSON.
func (v *verifier) identity(path string) error {
	name := filepath.Join(path, logfile.CleanShutdownFile)
	data, err := vfs.ReadFile(v.FS, name)
	if vfs.IgnoreNotExist(err) != nil {
		return err
	}
	v.clean = err == nil
	if stop := (logfile.CleanShutdown{Version: -1, BrokerEpoch: math.MinInt64}); len(data) > 0 {
		err := json.Unmarshal(data, &stop)
		if err == nil && (stop.Version != 0 || stop.BrokerEpoch < -1) {
			err = fmt.Errorf("version is %d, brokerEpoch %d", stop.Version, stop.BrokerEpoch)
		}
		if err != nil {
			if err := v.report(Problem{File: name, Segment: -1, Offset: -1, Pos: -1, Message: err.Error()}); err != nil {
				return err
			}
		}
	}
	name = filepath.Join(path, logfile.MetaPropertiesFile)
	meta, err := logfile.ReadMetaProperties(v.FS, path)
	switch {
	case err != nil:
		return v.unreadable(name, err)
	case meta.DirectoryID == [16]byte{}:
		return v.report(Problem{File: name, Segment: -1, Offset: -1, Pos: -1, Message: "directory.id is missing"})
	}
	return nil
}

// extent is a log's end, its expected recovery point, and the start offset of its first leader epoch,
// or -1 if it has none. In a compacted log that epoch may begin after the log start, because
// the batches in between were removed.
type extent struct {
	end, epochStart, point int64
	compacted              bool
}

// topicID verifies partition.metadata. Only folders that predate topic ids lack it. A
// crash may leave it empty or truncated. The broker repairs it once it learns the id
// from the cluster.
func (v *verifier) topicID(path string) error {
	name := filepath.Join(path, logfile.PartitionMetadataFile)
	data, err := vfs.ReadFile(v.FS, name)
	whole := len(logfile.EncodePartitionMetadata([16]byte{}))
	if err != nil || len(bytes.Trim(data, "\x00")) < whole {
		return vfs.IgnoreNotExist(err)
	}
	if _, err := logfile.DecodePartitionMetadata(data); err != nil {
		return v.report(Problem{File: name, Segment: -1, Offset: -1, Pos: -1, Message: err.Error()})
	}
	return nil
}

// unreadable reports a corrupt or missing small file as a problem. It returns other
// file system errors.
func (v *verifier) unreadable(name string, err error) error {
	var corrupt *logfile.CorruptError
	switch {
	case errors.As(err, &corrupt):
		return v.report(Problem{File: name, Segment: -1, Offset: -1, Pos: -1, Message: corrupt.Reason})
	case errors.Is(err, fs.ErrNotExist):
		return v.report(Problem{File: name, Segment: -1, Offset: -1, Pos: -1, Message: "it is missing"})
	}
	return err
}

// checkpoints verifies a dir's offset checkpoint files.
func (v *verifier) checkpoints(path string, logs map[logfile.PartitionKey]extent) error {
	for _, c := range []struct {
		name, what string
	}{{logfile.RecoveryPointsFile, "recovery point"}, {logfile.StartOffsetsFile, "start"}, {logfile.HighWatermarksFile, "high watermark"}, {logfile.CleanerOffsetsFile, "end of the compacted part"}} {
		name := filepath.Join(path, c.name)
		offsets, err := logfile.ReadOffsets(v.FS, name)
		if err != nil {
			if err := v.unreadable(name, err); err != nil {
				return err
			}
			continue
		}
		if !v.clean {
			continue // a crash may leave them behind or ahead
		}
		for _, key := range slices.SortedFunc(maps.Keys(logs), logfile.PartitionKey.Compare) {
			offset, listed := offsets[key]
			if !listed && c.name == logfile.RecoveryPointsFile {
				offset, listed = logs[key].point, true // 0, or that of the dir from which it was moved
			}
			var why string
			if listed {
				why = logs[key].checkOffset(c.name, c.what, offset)
			}
			if why == "" {
				continue
			}
			err := v.report(Problem{File: name, Invariant: "P1", Segment: -1, Offset: offset, Pos: -1,
				Message: fmt.Sprintf("%s-%d: %s", key.Topic, key.Partition, why)})
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// checkOffset returns why a checkpointed offset is invalid for a cleanly closed log, or ""
// if it is valid.
func (e extent) checkOffset(checkpoint, what string, offset int64) string {
	switch {
	case offset < 0 || offset > e.end:
		return fmt.Sprintf("the %s is not within the log, which ends at %d", what, e.end)
	case checkpoint == logfile.RecoveryPointsFile && offset != e.end:
		return fmt.Sprintf("the recovery point is not the end of the log, %d, although it was closed", e.end)
	case checkpoint == logfile.StartOffsetsFile && e.epochStart >= 0 && e.epochStart != offset && (!e.compacted || offset > e.epochStart):
		return fmt.Sprintf("the start is not where the first leader epoch begins, %d", e.epochStart)
	}
	return ""
}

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
func (v *verifier) partition(path string, clean bool) (extent, error) {
	f, err := logfile.ListFolder(v.FS, path)
	if err != nil {
		return extent{}, err
	}
	p := &partitionCheck{verifier: v, path: path, clean: clean, folder: f, epoch: logfile.NoEpoch, left: make(map[int64]bool)}
	p.producers.Reset()
	topic, partition, _ := logfile.ParsePartitionDir(filepath.Base(path))
	p.key = logfile.PartitionKey{Topic: topic, Partition: partition}
	if p.expected, err = v.expect(path, p.key); err != nil {
		return extent{}, err
	}
	if err := errors.Join(v.topicID(path), p.recordedTopicID(), v.removals(path)); err != nil {
		return extent{}, err
	}
	if len(f.Bases) == 0 {
		p.end, _ = p.expected.LogStart(f, nil)
		return extent{end: p.end, epochStart: -1, point: p.expected.Point}, p.missing()
	}
	if err := p.readEpochs(); err != nil {
		return extent{}, err
	}
	p.end = f.Bases[0]
	for i, base := range f.Bases {
		if err := p.segment(base, i == len(f.Bases)-1); err != nil {
			return extent{}, err
		}
	}
	if err := p.missing(); err != nil {
		return extent{}, err
	}
	reach := extent{end: p.end, point: p.expected.Point, epochStart: -1, compacted: p.compacted}
	if list := p.epochs.Entries; len(list) > 0 {
		reach.epochStart = list[0].Start
		if last := list[len(list)-1]; clean && last.Start > p.end {
			err := p.report(Problem{File: filepath.Join(path, logfile.LeaderEpochsFile), Invariant: "P4", Segment: -1, Offset: last.Start, Pos: -1,
				Message: fmt.Sprintf("epoch %d begins behind the end of the log, %d", last.Epoch, p.end)})
			if err != nil {
				return extent{}, err
			}
		}
	}
	return reach, p.snapshot(p.end)
}

// missing reports records that are not there: at the end, in segments between others, or, after a clean stop, before the first
// one. Without the inventory it skips a compacted log, in which Kafka leaves gaps.
func (p *partitionCheck) missing() error {
	evicted, err := logfile.ReadEvicted(p.FS, p.path)
	if err != nil {
		return p.unreadable(filepath.Join(p.path, logfile.TierFile), err)
	}
	if err := p.judge(); err != nil {
		return err
	}
	if p.expected.Entry != nil {
		return p.compareRecorded(evicted.LocalStart)
	}
	if p.compacted || len(p.folder.Bases) == 0 {
		return nil
	}
	for _, gap := range p.gaps {
		if gap.To <= evicted.LocalStart {
			continue // a crash has interrupted the eviction
		}
		err := p.report(Problem{File: p.path, Invariant: "P12", Segment: -1, Offset: gap.From, Pos: -1,
			Message: fmt.Sprintf("the offsets from %d to %d are missing before the next segment", gap.From, gap.To-1)})
		if err != nil {
			return err
		}
	}
	list, first := p.epochs.Entries, p.folder.Bases[0]
	if !p.clean || len(list) == 0 || max(list[0].Start, evicted.LocalStart) >= first {
		return nil
	}
	began := max(list[0].Start, evicted.LocalStart)
	return p.report(Problem{File: p.path, Invariant: "P12", Segment: -1, Offset: began, Pos: -1,
		Message: fmt.Sprintf("the log began at offset %d, but its first segment begins at %d", began, first)})
}

// readEpochs reads the leader epoch checkpoint, whose entries must ascend.
func (p *partitionCheck) readEpochs() error {
	name := filepath.Join(p.path, logfile.LeaderEpochsFile)
	data, err := vfs.ReadFile(p.FS, name)
	if err != nil {
		if !p.clean && errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return p.unreadable(name, err)
	}
	list, err := logfile.DecodeEpochs(data)
	if err != nil {
		return p.report(Problem{File: name, Segment: -1, Offset: -1, Pos: -1, Message: err.Error()})
	}
	for i := 1; i < len(list); i++ {
		if list[i].Epoch <= list[i-1].Epoch || list[i].Start <= list[i-1].Start {
			return p.report(Problem{File: name, Invariant: "P4", Segment: -1, Offset: list[i].Start, Pos: -1,
				Message: fmt.Sprintf("epoch %d at %d follows epoch %d at %d", list[i].Epoch, list[i].Start, list[i-1].Epoch, list[i-1].Start)})
		}
	}
	p.epochs.Entries = list
	return nil
}

// snapshot compares the producer snapshot at offset, if any, with the state replayed
// up to that offset.
func (p *partitionCheck) snapshot(offset int64) error {
	if !slices.Contains(p.folder.Snapshots, offset) {
		return nil
	}
	name := filepath.Join(p.path, logfile.SegmentName(offset, logfile.SnapshotSuffix))
	data, err := vfs.ReadFile(p.FS, name)
	if err != nil {
		return p.unreadable(name, err)
	}
	list, why := logfile.DecodeSnapshot(data)
	if why != "" {
		return p.report(Problem{File: name, Segment: -1, Offset: offset, Pos: -1, Message: why})
	}
	if p.known {
		return p.compareProducers(name, offset, list)
	}
	for _, producer := range list {
		p.producers.Load(producer)
	}
	p.known = true
	return nil
}

// compareProducers reports producers whose snapshot entry differs from the replayed
// state. A producer missing on either side may have expired. After compaction the
// snapshot may be ahead of the replayed state, but never behind it. The replay then
// continues from the snapshot.
func (p *partitionCheck) compareProducers(name string, offset int64, list []logfile.Producer) error {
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
		err := p.report(Problem{File: name, Invariant: "T3", Segment: -1, Offset: offset, Pos: -1, Message: fmt.Sprintf(
			"producer %d has epoch %d, sequence %d, offset %d, transaction %d; the batches say %d, %d, %d, %d",
			found.ID, found.Epoch, foundLast.LastSeq, foundLast.LastOffset, found.TxnFirst, want.Epoch, last.LastSeq, last.LastOffset, want.TxnFirst)})
		if err != nil {
			return err
		}
	}
	if p.compacted {
		p.producers.Reset()
		for _, producer := range list {
			p.producers.Load(producer)
		}
	}
	return nil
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
