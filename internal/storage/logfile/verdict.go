package logfile

import "fmt"

// Condition says how a log compares with what was expected of it. Each is worse than the one before.
type Condition int8

const (
	// Whole is also the condition of a log that never had records.
	Whole Condition = iota
	// Holed means that records before the end are damaged. The log may lead while it is repaired.
	Holed
	// Short means that the log lacks its last records, although they were flushed.
	Short
	// Foreign means that the batches are not those that the log had. Nothing tells from where on they differ.
	Foreign
	// Absent means that the folder of a log with records is missing.
	Absent
)

// Verdict is the result of comparing a log with the Evidence.
type Verdict struct {
	Condition Condition
	Reason    string
	// Intact is the offset after the last batch that can be trusted.
	Intact int64
}

// Incomplete tells whether the log must not lead while another replica may have more of its records.
func (v Verdict) Incomplete() bool { return v.Condition >= Short }

// Found is what a scan has found in the folder of a log.
type Found struct {
	Folder Folder
	// End is the offset after the last batch, valid or not. Intact is the offset after the last valid one.
	Start, Intact, End int64
	// Holes is true if any records are damaged or missing.
	Holes bool
	// EarlierEpoch is true if a batch has a lower leader epoch than the inventory has for its offset.
	EarlierEpoch bool
	// Nameless is true if the folder has lost its topic id.
	Nameless bool
	Last     SegmentID
}

// Judge returns the verdict on a log that has a folder.
func (x *Expected) Judge(f Found) Verdict {
	if why := x.foreign(f); why != "" {
		return Verdict{Foreign, why, f.Start}
	}
	reached := max(f.End, x.Flushed)
	switch {
	case reached > max(f.Intact, f.Start):
		return Verdict{Short, EndsEarly(f.Intact, reached), f.Intact}
	case f.Holes:
		return Verdict{Holed, "records before its end are damaged or missing", f.Intact}
	}
	return Verdict{Intact: f.Intact}
}

// foreign returns why the batches are not those that the log had, or "". Only the inventory can show that.
func (x *Expected) foreign(f Found) (why string) {
	switch {
	case x.Entry == nil:
		return ""
	case x.Entry.Uncompacted(f.Folder):
		return "its segments are larger than compaction has left them, so deleted keys may have returned"
	case f.EarlierEpoch:
		return "it has batches of an earlier leader epoch, which a later leader has replaced"
	case f.Nameless && (f.Holes || x.Clean && f.End != x.Point):
		return "it has neither its topic id nor its records, so it may belong to another topic"
	}
	return x.OtherSegment(f)
}

// OtherSegment returns why the last segment is not the one with which the log was closed, or "".
func (x *Expected) OtherSegment(f Found) (why string) {
	switch {
	case x.Entry == nil || !x.Clean:
	case f.End > x.Point:
		return fmt.Sprintf("the log was closed at offset %d and now ends at %d, so its last segment may belong to another partition", x.Point, f.End)
	case f.Last.Base == x.Entry.Last.Base && f.Last.CRC != x.Entry.Last.CRC && min(f.Last.CRC, x.Entry.Last.CRC) > 0:
		return "its last segment begins with another batch than when it was closed, so it may belong to another partition"
	}
	return ""
}

// EndsEarly describes a log that is Short.
func EndsEarly(end, flushed int64) string {
	return fmt.Sprintf("the log ends at offset %d, it was flushed up to %d", end, flushed)
}
