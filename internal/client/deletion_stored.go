package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// storedPartition is what the leader of a partition has.
type storedPartition struct {
	start, end int64
	localStart int64 // the records before it are only in the bucket
	firstYoung int64 // the first record within the new retention.ms
	localBytes int64 // -1: not known
}

// bytesOf returns the size of so many average records; -1 if it is not known.
func (s storedPartition) bytesOf(records int64) int64 {
	switch {
	case records == 0:
		return 0
	case s.localBytes < 0 || s.end <= s.localStart:
		return -1
	}
	return int64(float64(s.localBytes) * float64(records) / float64(s.end-s.localStart))
}

// measureDeletions asks for topics with the same limit together: a default may affect thousands.
func measureDeletions(ctx context.Context, cl *kgo.Client, topics []affectedTopic) (all Deletions) {
	byAge := map[int64][]affectedTopic{}
	for _, t := range topics {
		byAge[t.maxAge] = append(byAge[t.maxAge], t)
	}
	for maxAge, alike := range byAge {
		for some := range slices.Chunk(alike, topicsPerRequest) {
			logs := readLogs(ctx, kadm.NewClient(cl), some, maxAge)
			for _, t := range some {
				all = append(all, t.deletion(logs.partition))
			}
		}
	}
	return all
}

// storedLogs are the answers of the brokers. A failure costs only the partitions that they lack.
type storedLogs struct {
	starts, ends, localStarts, firstYoung kadm.ListedOffsets
	dirs                                  kadm.DescribedAllLogDirs
	err                                   error
}

func readLogs(ctx context.Context, admin *kadm.Client, topics []affectedTopic, maxAge int64) (logs storedLogs) {
	var asked kadm.TopicsSet
	for _, t := range topics {
		asked.Add(t.name, slices.Collect(maps.Keys(t.leaders))...)
	}
	keep := func(offsets kadm.ListedOffsets, err error) kadm.ListedOffsets {
		logs.err = cmp.Or(logs.err, err)
		return offsets
	}
	names := asked.Topics()
	logs.starts = keep(admin.ListStartOffsets(ctx, names...))
	logs.localStarts, logs.firstYoung = logs.starts, logs.starts
	if slices.ContainsFunc(topics, func(t affectedTopic) bool { return t.tiered }) {
		logs.localStarts = keep(admin.ListLocalLogStartOffsets(ctx, names...))
	}
	if now := time.Now().UnixMilli(); maxAge >= 0 && maxAge < now {
		logs.firstYoung = keep(admin.ListOffsetsAfterMilli(ctx, now-maxAge, names...))
	}
	logs.ends = keep(admin.ListEndOffsets(ctx, names...))
	logs.dirs, _ = admin.DescribeAllLogDirs(ctx, asked) // without the right, the sizes are not known
	return logs
}

func (logs storedLogs) partition(p Partition, leader int32) (s storedPartition, err error) {
	offset := func(list kadm.ListedOffsets) int64 {
		o, found := list.Lookup(p.Topic, p.Number)
		if !found || o.Err != nil || o.Offset < 0 {
			err = cmp.Or(err, o.Err, logs.err, errors.New("its leader did not report its offsets"))
		}
		return o.Offset
	}
	s = storedPartition{offset(logs.starts), offset(logs.ends), offset(logs.localStarts), offset(logs.firstYoung), -1}
	for _, dir := range logs.dirs[leader] {
		if replica, found := dir.Topics[p.Topic][p.Number]; found && !replica.IsFuture {
			s.localBytes = replica.Size
		}
	}
	return s, err
}

func (t affectedTopic) deletion(find func(p Partition, leader int32) (storedPartition, error)) Deletion {
	d := Deletion{Topic: t.name}
	causes := map[string]bool{}
	for _, number := range slices.Sorted(maps.Keys(t.leaders)) {
		s, err := find(Partition{Topic: t.name, Number: number}, t.leaders[number])
		if err == nil && t.maxBytes >= 0 && s.bytesOf(s.end-s.start) < 0 {
			err = errors.New("its leader did not report its size")
		}
		if err != nil {
			return unknownDeletion(t.name, fmt.Errorf("partition %d: %w", number, err))
		}
		lost, cause := t.oldestLost(s)
		if lost > 0 {
			causes[cause] = true
		}
		d.Records, d.Bytes = d.Records+lost, addKnown(d.Bytes, s.bytesOf(lost))
		if t.compacted {
			rest := s.end - s.start - lost
			d.Compactable, d.CompactableBytes = d.Compactable+rest, addKnown(d.CompactableBytes, s.bytesOf(rest))
		}
	}
	d.Cause = strings.Join(slices.Sorted(maps.Keys(causes)), ", or ")
	return d
}

// oldestLost returns how many records go from the start of a partition, by the tightest limit.
func (t affectedTopic) oldestLost(s storedPartition) (lost int64, cause string) {
	records := s.end - s.start
	if t.deleted {
		return records, "this deletes the topic"
	}
	lost, cause = clamp(s.firstYoung-s.start, 0, records), tooOld(t.maxAge)
	if n := recordsBeyond(t.maxBytes, records, s.bytesOf(records)); n > lost {
		lost, cause = n, tooLarge(t.maxBytes)
	}
	if t.paused {
		cause += ", and will be deleted when ottla.retention.paused ends"
	}
	if n := s.localStart - s.start; t.leavesBucket && n > lost {
		lost, cause = n, "they are only in remote storage"
	}
	return lost, cause
}

// recordsBeyond returns how many of some records, which have so many bytes, do not fit a limit.
func recordsBeyond(limit, records, bytes int64) int64 {
	if limit < 0 || bytes <= limit {
		return 0
	}
	return records - int64(float64(records)*float64(limit)/float64(bytes))
}

func tooOld(ms int64) string {
	return "they are older than retention.ms of " + FormatConfigValue(retentionMs, strconv.FormatInt(ms, 10)) + " (each goes once its whole segment is that old)"
}

func tooLarge(bytes int64) string {
	return "they are beyond retention.bytes of " + FormatConfigValue(retentionBytes, strconv.FormatInt(bytes, 10))
}
