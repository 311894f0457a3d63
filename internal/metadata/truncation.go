package metadata

import (
	"fmt"
	"strconv"
)

// Truncation says that the leader epochs before Epoch end at End in a partition. The records that
// they have from there on are given up, also committed ones. A mirror orders that after they were saved.
type Truncation struct {
	Epoch int32
	End   int64
	// Recopy means that the mirror's source has the keys of a compacted topic. A replica whose
	// compaction has seen the records beyond End may then give up its whole log.
	Recopy bool
}

// Covers tells whether a log has given-up records, if it ends at an offset in a leader epoch.
func (t Truncation) Covers(lastEpoch int32, end int64) bool {
	return lastEpoch >= 0 && lastEpoch < t.Epoch && end > t.End
}

// TruncationNote is the name of the config of a ResourceMirror that has a partition's Truncation.
func TruncationNote(topic UUID, partition int32) string {
	return "truncation/" + FormatUUID(topic) + "/" + strconv.Itoa(int(partition))
}

// String is the value of that config.
func (t Truncation) String() string { return fmt.Sprint(t.Epoch, t.End, t.Recopy) }

// Truncation returns the latest one of a partition, or the zero value, which covers nothing.
func (img *Image) Truncation(topic UUID, partition int32) (latest Truncation) {
	for _, r := range img.configs.From(ConfigResource{Type: ResourceMirror}.key()) {
		if r.Type != ResourceMirror {
			break
		}
		var t Truncation
		if text, found := r.values[TruncationNote(topic, partition)]; !found {
			continue
		} else if _, err := fmt.Sscan(text, &t.Epoch, &t.End, &t.Recopy); err == nil && t.Epoch > latest.Epoch {
			latest = t
		}
	}
	return latest
}
