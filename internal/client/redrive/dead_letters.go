package redrive

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/client"
	"ottla/internal/fetch"
	"ottla/internal/textfile"
)

// The headers of a dead letter (KIP-1191).
const (
	letterPrefix     = "__dlq."
	LetterTopic      = letterPrefix + "errors.topic"
	LetterPartition  = letterPrefix + "errors.partition"
	LetterOffset     = letterPrefix + "errors.offset"
	LetterGroup      = letterPrefix + "errors.group"
	LetterDeliveries = letterPrefix + "errors.delivery.count"
	LetterCause      = letterPrefix + "errors.message"
	// LetterTopicID is missing in the letters of Apache Kafka and of earlier releases.
	LetterTopicID = letterPrefix + "errors.topic.id"
	// LetterTimestamp is that of the record. It is missing up to release 0.4.0.
	LetterTimestamp = letterPrefix + "errors.timestamp"
	// LetterTransaction is none, committed, aborted or open. It is missing in those of Apache Kafka and of releases before 0.5.0.
	LetterTransaction = letterPrefix + "errors.transaction"
)

// IsLetterOf reports whether a record is a dead letter of a group. The last header of a name
// counts: the failed record may have been a letter itself.
func IsLetterOf(r *kgo.Record, group string) bool {
	return group != "" && string(client.LastHeader(r, LetterGroup)) == group
}

// LetterID is the place of a letter in its dead-letter topic.
type LetterID struct {
	Partition int32
	Offset    int64
}

func (id LetterID) String() string { return fmt.Sprintf("%d:%d", id.Partition, id.Offset) }

// ParseLetterIDs reads texts such as "0:12". The result is sorted, and has none twice.
func ParseLetterIDs(texts []string) (ids []LetterID, _ error) {
	for _, text := range texts {
		left, right, _ := strings.Cut(strings.TrimSpace(text), ":")
		partition, badPartition := strconv.ParseUint(left, 10, 31)
		offset, badOffset := strconv.ParseUint(right, 10, 63)
		if badPartition != nil || badOffset != nil {
			return nil, &client.InputError{Err: fmt.Errorf("%.40q is not PARTITION:OFFSET of a dead letter", text)}
		}
		ids = append(ids, LetterID{int32(partition), int64(offset)})
	}
	slices.SortFunc(ids, func(a, b LetterID) int {
		return cmp.Or(cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.Offset, b.Offset))
	})
	return slices.Compact(ids), nil
}

// DeadLetters is a group's dead-letter topic, and what was redriven of it.
type DeadLetters struct {
	Group, Topic, TopicID string
	progress              map[int32]*progress // lacks the partitions for which none is stored
	// stored has what the group had at the beginning, also of other topics.
	stored map[client.Partition]*progress
	// inherited is what was redriven of the same letters from another topic: a restored copy of this one, or its original.
	inherited map[int32]*progress
	// foreign is set if the topic has the progress of an id that it does not know.
	foreign bool
	// topics is nil until it is needed.
	topics *client.TopicIdentities
}

// FindDeadLetters changes nothing.
func FindDeadLetters(ctx context.Context, cl *kgo.Client, group string) (*DeadLetters, error) {
	topic, err := deadLetterTopic(ctx, cl, group)
	if err != nil {
		return nil, err
	}
	t, err := client.TopicMetadata(ctx, cl, topic)
	if err != nil {
		return nil, err
	}
	d := &DeadLetters{Group: group, Topic: topic, TopicID: client.FormatID(t.TopicID)}
	err = d.viewProgress(ctx, cl, len(t.Partitions))
	d.inherit()
	return d, err
}

// Done reports whether a redrive has copied or skipped a letter.
func (d *DeadLetters) Done(id LetterID) bool {
	return d.progress[id.Partition].has(id.Offset)
}

// HasProgress is false before the first redrive, and when the progress has expired or was deleted.
func (d *DeadLetters) HasProgress() bool { return len(d.progress) > 0 }

func deadLetterTopic(ctx context.Context, cl *kgo.Client, group string) (string, error) {
	const key = "errors.deadletterqueue.topic.name"
	topic, err := client.ConfigValue(ctx, cl, kmsg.ConfigResourceTypeGroupConfig, group, key)
	if err != nil || topic != "" {
		return topic, fetch.MayPass(err)
	}
	names := client.GroupNames(ctx, cl)()
	if near := textfile.Nearest(group, names); near != "" && !slices.Contains(names, group) {
		return "", fmt.Errorf("there is no group %s; did you mean %s?", group, near)
	}
	return "", fmt.Errorf("group %s has no dead-letter topic: check its name, and its config %s", group, key)
}
