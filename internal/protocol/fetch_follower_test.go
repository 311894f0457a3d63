package protocol

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"reflect"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestAppendFetchRequest(t *testing.T) {
	ours := FetchRequest{ReplicaID: 1, ReplicaEpoch: 2, MaxWaitMillis: 3, MinBytes: 4, MaxBytes: 5, SessionID: 6, SessionEpoch: 7}
	ours.Forgotten = []ForgottenTopic{{ID: [16]byte{3}, Partitions: []int32{8, 9}}}
	for _, topic := range []byte{1, 1, 2} {
		ours.Add([16]byte{topic}, FetchPartition{Index: 10, CurrentLeaderEpoch: 11, FetchOffset: 12, LastFetchedEpoch: 13, LogStartOffset: 14, MaxBytes: 15})
	}
	want := kmsg.NewFetchRequest()
	want.Version, want.ReplicaState.ID, want.ReplicaState.Epoch = FollowerFetchVersion, 1, 2
	want.MaxWaitMillis, want.MinBytes, want.MaxBytes, want.SessionID, want.SessionEpoch = 3, 4, 5, 6, 7
	want.ForgottenTopics = []kmsg.FetchRequestForgottenTopic{{TopicID: [16]byte{3}, Partitions: []int32{8, 9}}}
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.CurrentLeaderEpoch, p.FetchOffset, p.LastFetchedEpoch, p.LogStartOffset, p.PartitionMaxBytes = 10, 11, 12, 13, 14, 15
	want.Topics = []kmsg.FetchRequestTopic{
		{TopicID: [16]byte{1}, Partitions: []kmsg.FetchRequestTopicPartition{p, p}},
		{TopicID: [16]byte{2}, Partitions: []kmsg.FetchRequestTopicPartition{p}},
	}
	if got := AppendFetchRequest(nil, &ours); !bytes.Equal(got, want.AppendTo(nil)) {
		t.Errorf("got  %x\nwant %x", got, want.AppendTo(nil))
	}
}

func TestReadOffsetIsATagThatOthersIgnore(t *testing.T) {
	var ours, parsed FetchRequest
	ours.Add([16]byte{1}, FetchPartition{FetchOffset: 12, ReadOffset: 15})
	body, theirs := AppendFetchRequest(nil, &ours), kmsg.FetchRequest{Version: FollowerFetchVersion}
	if err := errors.Join(theirs.ReadFrom(body), ParseFetchRequest(FollowerFetchVersion, body, &parsed)); err != nil {
		t.Fatal(err)
	}
	if p, other := parsed.Topics[0].Partitions[0], theirs.Topics[0].Partitions[0]; p.ReadOffset != 15 || p.FetchOffset != 12 || other.FetchOffset != 12 {
		t.Errorf("this parser reads %+v, and kmsg %+v", p, other)
	}
}

func TestFlushReport(t *testing.T) {
	want := []Flushed{{[16]byte{1}, 2, 3, 4, false}, {[16]byte{5}, 6, 7, 8, true}}
	body := want[1].AppendTo(want[0].AppendTo(nil))
	var got []Flushed
	note := func(f Flushed) { got = append(got, f) }
	if err := ReadFlushReport(body[1:], note); !errors.Is(err, ErrMalformed) {
		t.Errorf("a report that is cut short: %v", err)
	}
	if err := ReadFlushReport(body, note); err != nil || !slices.Equal(got, want) {
		t.Error(got, err)
	}
}

// trickle is a Stream of which step bytes arrive at a time. The last lost bytes never do.
type trickle struct {
	rest              []byte
	there, step, lost int
}

func (s *trickle) Len() int      { return len(s.rest) }
func (s *trickle) Discard(n int) { s.rest, s.there = s.rest[n:], s.there-n }

func (s *trickle) Peek(n int) ([]byte, error) {
	if n > len(s.rest)-s.lost {
		return nil, io.ErrUnexpectedEOF
	}
	for s.there < n {
		s.there = min(s.there+s.step, len(s.rest)-s.lost)
	}
	return s.rest[:s.there], nil
}

func readParts(body Stream) (head Fetched, parts []FetchedPartition, _ error) {
	var f FetchReader
	head, _ = f.Begin(body) // Err repeats the error
	for p := f.Next(); p != nil; p = f.Next() {
		parts = append(parts, *p)
	}
	return head, parts, f.Err()
}

type leaderAnswer = kmsg.FetchResponseTopicPartition

func withRecords(records []byte) leaderAnswer {
	a := kmsg.NewFetchResponseTopicPartition()
	a.Partition, a.HighWatermark, a.LogStartOffset, a.RecordBatches = 1, 2, 3, records
	return a
}

// responseOf has a topic for each list of answers. Their ids count from 0.
func responseOf(topics ...[]leaderAnswer) []byte {
	resp := kmsg.FetchResponse{Version: FollowerFetchVersion, SessionID: 7}
	resp.UnknownTags.Set(0, []byte("no diverging epoch"))
	for i, partitions := range topics {
		resp.Topics = append(resp.Topics, kmsg.FetchResponseTopic{TopicID: [16]byte{byte(i)}, Partitions: partitions})
	}
	return resp.AppendTo(nil)
}

func leaderResponse() []byte {
	a, b := withRecords([]byte("records")), kmsg.NewFetchResponseTopicPartition()
	a.AbortedTransactions = make([]kmsg.FetchResponseTopicPartitionAbortedTransaction, 9)
	b.ErrorCode, b.DivergingEpoch.Epoch, b.DivergingEpoch.EndOffset, b.CurrentLeader.LeaderID = 6, 4, 5, 9
	return responseOf(nil, []leaderAnswer{a, b}, []leaderAnswer{a})
}

func TestFetchReader(t *testing.T) {
	want := []FetchedPartition{
		{[16]byte{1}, 1, None, 2, 3, EpochEndOffset{-1, -1}, []byte("records")},
		{[16]byte{1}, 0, NotLeaderOrFollower, 0, -1, EpochEndOffset{4, 5}, nil},
		{[16]byte{2}, 1, None, 2, 3, EpochEndOffset{-1, -1}, []byte("records")},
	}
	body := leaderResponse()
	for n := range body {
		whole := &trickle{rest: body, step: n + 1}
		if head, got, err := readParts(whole); err != nil || head.SessionID != 7 || !reflect.DeepEqual(got, want) || whole.Len() > 0 {
			t.Fatalf("in steps of %d bytes, %d unread:\ngot  %+v, %+v, %v\nwant %+v", n+1, whole.Len(), head, got, err, want)
		}
		if _, _, err := readParts(&trickle{rest: body[:n], step: 1}); !errors.Is(err, ErrMalformed) {
			t.Errorf("a body of only %d bytes: %v", n, err)
		}
		if _, _, err := readParts(&trickle{rest: body, step: 1, lost: n + 1}); !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Errorf("the last %d bytes are lost: %v", n+1, err)
		}
	}
	both := withRecords([]byte("records"))
	both.DivergingEpoch.EndOffset = 5
	if _, _, err := readParts(&trickle{rest: responseOf([]leaderAnswer{both}), step: 1}); !errors.Is(err, ErrMalformed) {
		t.Errorf("records and a divergence: %v", err)
	}
}

// batchesOf makes batches of these sizes that have only a length.
func batchesOf(sizes ...int) (all []byte) {
	for _, size := range sizes {
		batch := make([]byte, size)
		binary.BigEndian.PutUint32(batch[8:], uint32(size-batchPrefix))
		all = append(all, batch...)
	}
	return all
}

func TestFetchReaderCutsBetweenBatches(t *testing.T) {
	const k = 1 << 10
	for _, c := range []struct {
		name    string
		records []byte
		step    int
		want    []int
	}{
		{"all has arrived", batchesOf(100*k, 100*k, 100*k), 1 << 20, []int{300 * k}},
		{"large batches", batchesOf(100*k, 100*k, 100*k), 1, []int{100 * k, 100 * k, 100 * k}},
		{"small batches share a part", batchesOf(30*k, 30*k, 30*k, 30*k, 30*k), 1, []int{90 * k, 60 * k}},
		{"a length that has half arrived", batchesOf(64*k-10, 100*k), 1, []int{64*k - 10, 100 * k}},
		{"the last batch is incomplete", batchesOf(100*k, 100*k)[:170*k], 1, []int{100 * k, 70 * k}},
		{"an impossible length", append(batchesOf(10*k), bytes.Repeat([]byte{0xff}, 200*k)...), 1, []int{210 * k}},
	} {
		_, parts, err := readParts(&trickle{rest: responseOf([]leaderAnswer{withRecords(c.records)}), step: c.step})
		var sizes []int
		var joined []byte
		for _, p := range parts {
			sizes, joined = append(sizes, len(p.Records)), append(joined, p.Records...)
		}
		if err != nil || !slices.Equal(sizes, c.want) || !bytes.Equal(joined, c.records) {
			t.Errorf("%s: parts of %v bytes, %v; want %v", c.name, sizes, err, c.want)
		}
	}
}

func FuzzFetchReader(f *testing.F) {
	f.Add(leaderResponse())
	f.Fuzz(func(t *testing.T, body []byte) {
		if _, parts, err := readParts(&trickle{rest: body, step: 7}); len(parts) > len(body)/30 {
			t.Errorf("%d parts in %d bytes, %v", len(parts), len(body), err)
		}
	})
}
