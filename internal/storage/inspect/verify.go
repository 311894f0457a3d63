package inspect

import (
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
	v.dir(dir)
	return v.problems, v.err
}

type verifier struct {
	VerifyOptions
	files    *logfile.FileCache
	buf      []byte
	problems []Problem
	// err is the first failure of the file system.
	err error
	// clean is set if the dir was stopped cleanly.
	clean bool
	// own is the log dir. It is zero for a partition's folder outside one.
	own    logDir
	others []logDir
	// journaled are the batches of its journal.
	journaled map[logfile.PartitionKey][]logfile.JournalBatch
}

// done tells whether the verification has ended early. Later problems do not count.
func (v *verifier) done() bool { return v.err != nil || len(v.problems) >= v.Limit }

// failed ends the verification if err is not nil.
func (v *verifier) failed(err error) bool {
	if !v.done() {
		v.err = err
	}
	return err != nil
}

func (v *verifier) report(p Problem) {
	if !v.done() {
		v.problems = append(v.problems, p)
	}
}

// reportFile reports a problem that has no position in its file.
func (v *verifier) reportFile(name, invariant string, offset int64, format string, args ...any) {
	v.report(Problem{File: name, Invariant: invariant, Segment: -1, Offset: offset, Pos: -1, Message: fmt.Sprintf(format, args...)})
}

// unreadable tells whether the read of a small file has failed. It reports a corrupt or missing file
// as a problem.
func (v *verifier) unreadable(name string, err error) bool {
	if corrupt, ok := errors.AsType[*logfile.CorruptError](err); ok {
		v.reportFile(name, "", -1, "%s", corrupt.Reason)
	} else if errors.Is(err, fs.ErrNotExist) {
		v.reportFile(name, "", -1, "it is missing")
	} else {
		v.failed(err)
	}
	return err != nil
}

// readOptional reads a small file that may be missing.
func (v *verifier) readOptional(name string) (data []byte, exists bool) {
	data, err := vfs.ReadFile(v.FS, name)
	v.failed(vfs.IgnoreNotExist(err))
	return data, err == nil
}

// dir verifies a log dir or a single partition folder.
func (v *verifier) dir(path string) {
	if topic, partition, ok := logfile.ParsePartitionDir(filepath.Base(path)); ok {
		if _, err := v.FS.Stat(filepath.Join(path, logfile.MetaPropertiesFile)); errors.Is(err, fs.ErrNotExist) {
			v.alone(path, logfile.PartitionKey{Topic: topic, Partition: partition})
			return
		}
	}
	v.identity(path)
	if v.failed(v.readDirs(path)) {
		return
	}
	v.inventory(path)
	v.journal(path, nil)
	entries, err := v.FS.ReadDir(path)
	v.failed(err)
	logs := make(map[logfile.PartitionKey]extent)
	for _, e := range entries {
		topic, partition, ok := logfile.ParsePartitionDir(e.Name())
		if !e.IsDir() || !ok || v.done() {
			continue
		}
		key := logfile.PartitionKey{Topic: topic, Partition: partition}
		// The clean stop marker does not cover the metadata log, which raft opens and closes.
		found := v.partition(filepath.Join(path, e.Name()), key, v.clean && topic != logfile.MetadataTopic)
		if topic != logfile.MetadataTopic {
			logs[key] = found
		}
	}
	v.absent()
	v.checkpoints(path, logs)
}

// alone verifies a single partition folder. It also compares the folder with the journal and the evidence
// of the log dir around it.
func (v *verifier) alone(path string, key logfile.PartitionKey) {
	dir := filepath.Join(path, "..")
	if _, inDir := v.readOptional(filepath.Join(dir, logfile.MetaPropertiesFile)); inDir && key.Topic != logfile.MetadataTopic {
		v.failed(vfs.IgnoreNotExist(v.readDirs(dir)))
		v.journal(dir, &key)
	}
	v.partition(path, key, false)
}

// identity verifies meta.properties and the marker of a clean stop, whose
// content is empty or JSON.
func (v *verifier) identity(path string) {
	name := filepath.Join(path, logfile.CleanShutdownFile)
	var data []byte
	if data, v.clean = v.readOptional(name); len(data) > 0 {
		stop := logfile.CleanShutdown{Version: -1, BrokerEpoch: math.MinInt64}
		if err := json.Unmarshal(data, &stop); err != nil {
			v.reportFile(name, "", -1, "%v", err)
		} else if stop.Version != 0 || stop.BrokerEpoch < -1 {
			v.reportFile(name, "", -1, "version is %d, brokerEpoch %d", stop.Version, stop.BrokerEpoch)
		}
	}
	name = filepath.Join(path, logfile.MetaPropertiesFile)
	if meta, err := logfile.ReadMetaProperties(v.FS, path); !v.unreadable(name, err) && meta.DirectoryID == [16]byte{} {
		v.reportFile(name, "", -1, "directory.id is missing")
	}
}

// extent is a log's end, its expected recovery point, and the start offset of its first leader epoch,
// or -1 if it has none. In a compacted log that epoch may begin after the log start, because
// the batches in between were removed.
type extent struct {
	end, epochStart, point int64
	compacted              bool
}

// checkpoints verifies a dir's offset checkpoint files.
func (v *verifier) checkpoints(path string, logs map[logfile.PartitionKey]extent) {
	for _, c := range []struct {
		name, what string
	}{{logfile.RecoveryPointsFile, "recovery point"}, {logfile.StartOffsetsFile, "start"}, {logfile.HighWatermarksFile, "high watermark"}, {logfile.CleanerOffsetsFile, "end of the compacted part"}} {
		name := filepath.Join(path, c.name)
		offsets, err := logfile.ReadOffsets(v.FS, name)
		if v.unreadable(name, err) || !v.clean { // a crash may leave them behind or ahead
			continue
		}
		for _, key := range slices.SortedFunc(maps.Keys(logs), logfile.PartitionKey.Compare) {
			offset, listed := offsets[key]
			if !listed && c.name == logfile.RecoveryPointsFile {
				offset, listed = logs[key].point, true // 0, or that of the dir from which it was moved
			}
			if why := logs[key].checkOffset(c.name, c.what, offset); listed && why != "" {
				v.reportFile(name, "P1", offset, "%s-%d: %s", key.Topic, key.Partition, why)
			}
		}
	}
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
