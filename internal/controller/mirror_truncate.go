package controller

import (
	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// MirrorVersionTruncation is the version of FeatureMirror that brokers register. Release 0.8.0 takes a broker without it for one that cannot truncate.
const MirrorVersionTruncation = 1

// MirrorTruncation asks for a metadata.Truncation.
type MirrorTruncation struct {
	Partition int32
	End       int64
	Recopy    bool `json:",omitempty"`
}

// MaxTruncations is how many fit in one change, beside its other records.
const MaxTruncations = maxRecordsPerBatch / 4

// truncateMirrorTopic begins a new leader epoch with each truncation. So any two logs with the same
// epoch at an offset stay equal up to there, on which followers, the bucket and clients rely.
func truncateMirrorTopic(mirror string, topic *metadata.Topic, all []MirrorTruncation) (records []metadata.Message, _ error) {
	for _, asked := range all {
		p := topic.Partition(asked.Partition)
		if p == nil || asked.End < 0 {
			return nil, protocol.Errorf(protocol.InvalidRequest, "partition %d cannot end at offset %d", asked.Partition, asked.End)
		}
		t := metadata.Truncation{Epoch: p.LeaderEpoch + 1, End: asked.End, Recopy: asked.Recopy}
		change := metadata.NewPartitionChangeRecord()
		change.TopicID, change.PartitionID, change.Leader = topic.ID, p.ID, p.Leader
		records = append(records, mirrorRecord(mirror, metadata.TruncationNote(topic.ID, p.ID), new(t.String())), change)
	}
	return records, nil
}
