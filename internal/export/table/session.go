package table

import (
	"context"
	"fmt"
	"maps"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/export/files"
	"ottla/internal/export/iceberg"
	"ottla/internal/export/rows"
	"ottla/internal/fetch"
)

// session reads some partitions without a break, and commits them batch by batch.
type session struct {
	*writer
	partitions []int32
	// table is the version whose columns union and partitioner have.
	table       version
	union       *rows.Union
	partitioner *iceberg.Partitioner
	decoder     *rows.Decoder
	// start is what the table has, and end what it has with the batch.
	start, end positions
	batch      *batch
	reader     fetch.Reader
	// lastRead is end, without offsets that were passed for lack of records.
	lastRead     positions
	verification verification
}

// run returns nil at the ends of UntilEnd.
func (s *session) run(ctx, reading context.Context) error {
	cl, err := files.NewReader(s.Client.Opts())
	if err != nil {
		return err
	}
	defer cl.Close()
	s.assign(ctx, cl)
	s.commitGroup(ctx)
	for len(s.reader.Left) > 0 {
		if err := s.writeBatch(ctx, reading); err != nil {
			return err
		}
		s.backoff = backoff{}
		s.decoder.ForgetFailures()
		s.expire(ctx)
	}
	return nil
}

func (s *session) assign(ctx context.Context, cl *kgo.Client) {
	s.end, s.lastRead = maps.Clone(s.start), maps.Clone(s.start)
	ranges := map[int32]*fetch.Range{}
	s.reader = fetch.Reader{
		Client: cl,
		Left:   map[client.Partition]*fetch.Range{},
		Note:   func(note string) { s.Notef("ottla: %s", note) },
		Each: func(r *kgo.Record, _ int32) error {
			if err := s.add(ctx, r); err != nil {
				return err
			}
			return s.advance(r)
		},
		Control: s.advance, // markers move a partition past its aborted records
		Stop: func(p client.Partition) {
			cl.RemoveConsumePartitions(map[string][]int32{p.Topic: {p.Number}})
			if until := ranges[p.Number].Until; s.end[p.Number].Offset < until { // compaction has left nothing there
				s.end[p.Number] = position{Offset: until, Epoch: -1}
			}
		},
	}
	offsets := map[int32]kgo.Offset{}
	for number, p := range s.start {
		until := int64(-1)
		if s.UntilEnd {
			if until = s.first.bounds[number].End; p.Offset >= until {
				continue
			}
		}
		ranges[number] = &fetch.Range{TopicID: s.first.id, Next: p.Offset, Until: until, Movable: s.planned.Movable, CompactionLag: s.planned.CompactionLag}
		s.reader.Left[client.Partition{Topic: s.Topic, Number: number}] = ranges[number]
		offsets[number] = kgo.NewOffset().At(p.Offset).WithEpoch(p.Epoch)
	}
	cl.AddConsumePartitions(map[string]map[int32]kgo.Offset{s.Topic: offsets})
}

func (s *session) advance(r *kgo.Record) error {
	s.end[r.Partition] = position{r.Offset + 1, r.LeaderEpoch, rows.Checksum(r)}
	s.lastRead[r.Partition] = s.end[r.Partition]
	return nil
}

// writeBatch commits what it has read even if reading has failed: retention may have taken those records since.
func (s *session) writeBatch(ctx, reading context.Context) error {
	s.batch = newBatch(s.Now())
	defer s.batch.discard()
	readErr := s.fill(reading)
	if s.batch.err != nil {
		return s.batch.err
	}
	if err := s.commit(ctx); err != nil {
		return err
	}
	return readErr
}

// fill reads until the batch is due.
func (s *session) fill(reading context.Context) error {
	interval, cancel := context.WithTimeout(reading, s.Interval)
	defer cancel()
	for len(s.reader.Left) > 0 && interval.Err() == nil && !s.batch.full() {
		fetches, idle := fetch.Poll(interval, s.reader.Client)
		for _, f := range fetches.Errors() {
			if f.Topic != "" || !idle && interval.Err() == nil { // else only the wait has ended
				return fmt.Errorf("reading partition %d of %s: %w", f.Partition, s.Topic, f.Err)
			}
		}
		if err := s.verifyPoll(reading, fetches); err != nil {
			return err
		}
		if _, err := s.reader.Deliver(reading, fetches); err != nil {
			return err
		}
		if fetches.NumRecords() > 0 {
			continue
		}
		if err := s.reader.CheckTails(reading); err != nil {
			return err
		}
	}
	return context.Cause(reading)
}
