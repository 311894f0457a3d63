package inspect

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"ottla/internal/record"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// DumpLine is one element of a file: a batch, a record, an entry.
type DumpLine struct {
	// Kind is the kind of the element: batch, record, control, entry, producer,
	// property …
	Kind string
	// Pos is its position in the file, in bytes; -1 for a line of a text file, and
	// for a record of a batch.
	Pos    int64
	Fields []DumpField
}

// DumpField is one field, with its name in Kafka's documentation. The value is a number,
// a string, a bool, []byte, nil, or a result of Decode.
type DumpField struct {
	Name  string
	Value any
}

// HeaderField is the prefix of the names of fields that are record headers.
const HeaderField = "header "

// DumpOptions are the options of Dump.
type DumpOptions struct {
	FS     vfs.FS
	Codecs *record.Codecs
	// Records shows the records of each batch. Data also shows their keys, values
	// and headers.
	Records, Data bool
	// Decode, if not nil, returns fields that replace key and value of a record of a
	// topic; nil if it cannot decode them.
	Decode func(topic string, control bool, r *record.Record) []DumpField
}

// Dump reads any file of a log dir or partition folder, Ottla's or Kafka's, and passes
// its content to emit, line by line. The name of the file determines its kind, and the
// name of a segment's folder the topic. For a damaged file it emits the readable part,
// and then returns a *CorruptError with the position.
func Dump(name string, o DumpOptions, emit func(DumpLine) error) error {
	d := &dumper{DumpOptions: o, name: name, out: emit, base: -1}
	err := d.file()
	return cmp.Or(d.stopped, err)
}

func (d *dumper) file() error {
	name := d.name
	base := filepath.Base(name)
	for _, suffix := range []string{logfile.DeletedSuffix, logfile.CleanedSuffix, logfile.SwapSuffix, logfile.NewSuffix} {
		base = strings.TrimSuffix(base, suffix)
	}
	offset, suffix, ok := logfile.ParseSegmentName(base)
	if ok {
		d.base = offset
	}
	switch {
	case logfile.InventoryMarkID(filepath.Base(name)) != 0:
		d.emit("inventory mark", -1, []DumpField{{"id", fmt.Sprintf("%016x", logfile.InventoryMarkID(filepath.Base(name)))}})
		return nil
	case strings.HasPrefix(base, logfile.JournalFile):
		return d.journal()
	case strings.HasSuffix(base, ".checkpoint") || strings.HasSuffix(base, ".checkpoint.part"):
		return d.batches(logfile.MetadataTopic)
	case ok && (suffix == logfile.LogSuffix || strings.HasSuffix(suffix, logfile.CutSuffix)):
		topic, _, _ := logfile.ParsePartitionDir(filepath.Base(filepath.Dir(name)))
		return d.batches(topic)
	case ok && suffix == logfile.OffsetIndexSuffix:
		return d.entries(logfile.OffsetEntryLen, true, d.offsetEntry)
	case ok && suffix == logfile.TimeIndexSuffix:
		return d.entries(logfile.TimeEntryLen, true, d.timeEntry)
	case ok && suffix == logfile.TxnIndexSuffix:
		return d.entries(logfile.TxnEntryLen, false, d.txnEntry)
	case ok && suffix == logfile.SnapshotSuffix:
		return d.snapshot()
	}
	return d.small(base)
}

// ErrUnknownFile means that Dump does not support files with this name.
var ErrUnknownFile = errors.New("unknown kind of file")

type dumper struct {
	DumpOptions
	name string
	base int64 // base of the segment, -1: none
	out  func(DumpLine) error
	// stopped is the error of out, which ends the dump.
	stopped error
}

func (d *dumper) emit(kind string, pos int64, fields []DumpField) {
	if d.stopped == nil {
		d.stopped = d.out(DumpLine{kind, pos, fields})
	}
}

func (d *dumper) corrupt(offset, pos int64, reason string) error {
	return &logfile.CorruptError{File: d.name, Segment: d.base, Offset: offset, Pos: pos, Reason: reason}
}

// open opens the file; size is its length.
func (d *dumper) open() (f vfs.File, size int64, err error) {
	if f, err = d.FS.OpenFile(d.name, os.O_RDONLY, 0); err != nil {
		return nil, 0, err
	}
	if size, err = f.Size(); err != nil {
		_ = f.Close() // it was only read
	}
	return f, size, err
}

func (d *dumper) batches(topic string) error {
	f, size, err := d.open()
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // it was only read
	scan := logfile.NewScanner(f, 0, size, make([]byte, logfile.ScanBytes))
	next := max(d.base, 0)
	var damage error
	for d.stopped == nil && scan.Next() {
		bad := scan.CheckCRC()
		if bad != nil && !logfile.IsBadCRC(bad) {
			return bad
		}
		b := scan.Header
		d.emit("batch", scan.Pos, batchFields(b, scan.Size, bad == nil))
		next = b.NextOffset()
		if bad == nil && d.Records {
			bad = d.records(topic, &scan)
		}
		if bad != nil && damage == nil {
			damage = d.corrupt(b.BaseOffset(), scan.Pos, bad.Error())
		}
	}
	switch {
	case damage != nil:
		return damage
	case errors.Is(scan.Err, logfile.ErrTorn) || errors.Is(scan.Err, logfile.ErrBadHeader):
		return d.corrupt(next, scan.Pos, scan.Err.Error())
	}
	return scan.Err
}

func batchFields(b record.Batch, size int64, valid bool) []DumpField {
	fields := []DumpField{
		{"baseOffset", b.BaseOffset()}, {"lastOffset", b.LastOffset()}, {"count", b.Count()},
		{"baseSequence", b.BaseSequence()}, {"producerId", b.ProducerID()}, {"producerEpoch", b.ProducerEpoch()},
		{"partitionLeaderEpoch", b.LeaderEpoch()}, {"isTransactional", b.IsTransactional()}, {"isControl", b.IsControl()},
	}
	if horizon, ok := b.DeleteHorizon(); ok {
		fields = append(fields, DumpField{"deleteHorizonMs", horizon})
	} else {
		fields = append(fields, DumpField{"baseTimestamp", b.BaseTimestamp()})
	}
	return append(fields,
		DumpField{b.TimestampType().String(), b.MaxTimestamp()}, DumpField{"size", size}, DumpField{"magic", b.Magic()},
		DumpField{"compresscodec", b.Compression().String()}, DumpField{"crc", b.CRC()}, DumpField{"isvalid", valid})
}

func (d *dumper) records(topic string, scan *logfile.Scanner) error {
	b, err := scan.ReadBatch()
	if err != nil {
		return err
	}
	return d.recordsOf(topic, b)
}

func (d *dumper) recordsOf(topic string, b record.Batch) error {
	for r, err := range b.Records(d.Codecs) {
		if err != nil {
			return err
		}
		fields := []DumpField{{"offset", r.Offset}, {b.TimestampType().String(), r.Timestamp}, {"keySize", sizeOf(r.Key)}, {"valueSize", sizeOf(r.Value)}}
		var decoded []DumpField
		if d.Decode != nil {
			decoded = d.Decode(topic, b.IsControl(), &r)
		}
		if decoded == nil && d.Data {
			decoded = []DumpField{{"key", bytesOrNil(r.Key)}, {"payload", bytesOrNil(r.Value)}}
		}
		fields = append(fields, decoded...)
		for _, h := range r.Headers {
			if d.Data {
				fields = append(fields, DumpField{HeaderField + string(h.Key), bytesOrNil(h.Value)})
			}
		}
		d.emit("record", -1, fields)
	}
	return nil
}

// sizeOf returns the length, -1 for null, as Kafka prints it.
func sizeOf(b []byte) int {
	if b == nil {
		return -1
	}
	return len(b)
}

func bytesOrNil(b []byte) any {
	if b == nil {
		return nil
	}
	return b
}

// entries reads an index. If it may be padded, the zeros at its end, which Kafka leaves
// after a kill (up to 10 MiB), become a single line.
func (d *dumper) entries(width int, padded bool, fields func(b []byte) []DumpField) error {
	f, size, err := d.open()
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // it was only read
	whole := size - size%int64(width)
	end := whole
	if padded {
		if end, err = endOfEntries(f, int64(width), whole); err != nil {
			return err
		}
	}
	buf := make([]byte, logfile.PageEntries*width)
	for pos := int64(0); pos < end && d.stopped == nil; pos += int64(len(buf)) {
		n, err := f.ReadAt(buf[:min(int64(len(buf)), end-pos)], pos)
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		for at := 0; at+width <= n; at += width {
			d.emit("entry", pos+int64(at), fields(buf[at:at+width]))
		}
	}
	if end < whole {
		d.emit("padding", end, []DumpField{{"bytes", whole - end}})
	}
	if whole < size {
		return d.corrupt(-1, whole, "the file ends inside an entry")
	}
	return nil
}

// endOfEntries returns the position where the zeros at the end of an index begin. The
// first entry never counts as zeros.
func endOfEntries(f io.ReaderAt, width, end int64) (int64, error) {
	buf := make([]byte, 512*width)
	for end > width {
		page := buf[:min(int64(len(buf)), end-width)]
		if n, err := f.ReadAt(page, end-int64(len(page))); n < len(page) {
			return 0, err
		}
		end -= int64(len(page))
		if used := int64(len(bytes.TrimRight(page, "\x00"))); used > 0 {
			return end + (used+width-1)/width*width, nil
		}
	}
	return end, nil
}

func (d *dumper) offsetEntry(b []byte) []DumpField {
	e := (&logfile.OffsetIndex{Base: d.base}).Decode(b)
	return []DumpField{{"offset", e.Offset}, {"position", e.Pos}}
}

func (d *dumper) timeEntry(b []byte) []DumpField {
	e := (&logfile.TimeIndex{Base: d.base}).Decode(b)
	return []DumpField{{"timestamp", e.Timestamp}, {"offset", e.Offset}}
}

func (d *dumper) txnEntry(b []byte) []DumpField {
	t := logfile.DecodeAbortedTxn(b)
	return []DumpField{{"version", int16(uint16(b[0])<<8 | uint16(b[1]))}, {"producerId", t.ProducerID}, {"firstOffset", t.First}, {"lastOffset", t.Last}, {"lastStableOffset", t.LastStable}}
}

// snapshot reads a producer snapshot.
func (d *dumper) snapshot() error {
	data, err := vfs.ReadFile(d.FS, d.name)
	if err != nil {
		return err
	}
	list, why := logfile.DecodeSnapshot(data)
	if why != "" {
		return d.corrupt(-1, 0, why)
	}
	for i := range list {
		p := &list[i]
		last, _ := p.Last()
		if p.NumBatches == 0 {
			last.LastOffset = logfile.NoOffset
		}
		d.emit("producer", int64(logfile.SnapshotHeaderLen+i*logfile.SnapshotEntryLen), []DumpField{
			{"producerId", p.ID}, {"producerEpoch", p.Epoch}, {"lastSequence", p.LastSeq()}, {"lastOffset", last.LastOffset}, {"offsetDelta", last.OffsetDelta},
			{"lastTimestamp", p.LastTimestamp}, {"coordinatorEpoch", p.CoordinatorEpoch}, {"currentTxnFirstOffset", p.TxnFirst},
		})
	}
	return nil
}

// number converts the text of a number; other text is returned unchanged.
func number(text string) any {
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return n
	}
	return text
}

// small reads one of the text files.
func (d *dumper) small(base string) error {
	var lines []DumpLine
	add := func(kind string, fields ...DumpField) { lines = append(lines, DumpLine{kind, -1, fields}) }
	var parse func(data []byte) error
	switch {
	case base == logfile.MetaPropertiesFile, base == logfile.MetaCopyFile:
		parse = func(data []byte) error {
			p, err := logfile.DecodeMetaProperties(data)
			add("meta.properties", DumpField{"cluster.id", p.ClusterID}, DumpField{"node.id", p.NodeID}, DumpField{"directory.id", logfile.FormatID(p.DirectoryID)})
			return err
		}
	case base == logfile.PartitionMetadataFile:
		parse = func(data []byte) error {
			id, err := logfile.DecodePartitionMetadata(data)
			add("partition.metadata", DumpField{"topic_id", logfile.FormatID(id)})
			return err
		}
	case base == logfile.TierFile:
		parse = func(data []byte) error {
			e, err := logfile.DecodeEvicted(data)
			add("evicted", DumpField{"logStartOffset", e.LogStart}, DumpField{"localStartOffset", e.LocalStart})
			for _, x := range e.Epochs {
				add("epoch", DumpField{"leaderEpoch", x.Epoch}, DumpField{"startOffset", x.Start})
			}
			return err
		}
	case slices.Contains(logfile.InventoryFiles[:], base):
		parse = func(data []byte) error { return dumpInventory(data, add) }
	case base == logfile.CleanShutdownFile:
		parse = func(data []byte) error { add("clean shutdown", DumpField{"content", string(data)}); return nil }
	case base == logfile.ExpiryFile, base == logfile.VotersFile, base == logfile.JournalNeededFile, base == logfile.RecordsLostFile, base == logfile.RemovalsFile,
		strings.HasSuffix(base, logfile.DoubtSuffix):
		parse = func(data []byte) error { add(base, DumpField{"content", string(data)}); return nil }
	case base == logfile.LeaderEpochsFile:
		parse = func(data []byte) error {
			return logfile.DecodeCheckpoint(data, 2, func(f []string) error {
				add("epoch", DumpField{"leaderEpoch", number(f[0])}, DumpField{"startOffset", number(f[1])})
				return nil
			})
		}
	case strings.HasSuffix(base, "-checkpoint"), base == logfile.FlushedFile, base == logfile.RecentFlushedFile, base == logfile.MovesFile, base == logfile.ScrubFile,
		base == logfile.MissingFile:
		parse = func(data []byte) error {
			return logfile.DecodeCheckpoint(data, 3, func(f []string) error {
				add("offset", DumpField{"topic", f[0]}, DumpField{"partition", number(f[1])}, DumpField{"offset", number(f[2])})
				return nil
			})
		}
	default:
		return fmt.Errorf("%w: %s", ErrUnknownFile, d.name)
	}
	data, err := vfs.ReadFile(d.FS, d.name)
	if err != nil {
		return err
	}
	damage := parse(data)
	if damage != nil && (base == logfile.MetaPropertiesFile || base == logfile.PartitionMetadataFile) {
		lines = nil
	}
	for _, line := range lines {
		d.emit(line.Kind, line.Pos, line.Fields)
	}
	if damage != nil {
		return d.corrupt(-1, 0, damage.Error())
	}
	return nil
}
