package api

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/replica"
	"ottla/internal/storage"
)

// fakeFollower is broker 2, which follows the partitions of the topic t.
type fakeFollower struct {
	*fixture
	ctx   context.Context
	close context.CancelFunc
	req   protocol.FetchRequest
}

var followedTopic = metadata.UUID{0xf, 15: 1}

// fixedImage is a controller with other metadata.
type fixedImage struct {
	Controller
	img *metadata.Image
}

func (c fixedImage) Image() *metadata.Image { return c.img }

// newFakeFollower has a session with all partitions.
func newFakeFollower(x *fixture, partitions int32) *fakeFollower {
	f := &fakeFollower{fixture: x}
	f.ctx, f.close = context.WithCancel(x.Context())
	records := []metadata.Message{&metadata.RegisterBrokerRecord{BrokerID: 2}, &metadata.TopicRecord{Name: "t", TopicID: followedTopic}}
	for p := range partitions {
		both := []int32{1, 2}
		records = append(records, &metadata.PartitionRecord{TopicID: followedTopic, PartitionID: p, Replicas: both, ISR: both, Leader: 1, Directories: make([]metadata.UUID, 2)})
		f.at(p, 0)
	}
	img, delta, err := x.controller.Image().Apply(records, 1<<20, 9)
	x.must(err)
	x.must(x.h.Replicas.Apply(img, delta))
	x.h.Controller = fixedImage{x.h.Controller, img}
	x.h.Followers.Image = x.h.Controller.Image
	f.fetch(1 << 20)
	return f
}

// at names a partition in the next request.
func (f *fakeFollower) at(partition int32, offset int64) {
	f.req.Add(followedTopic, protocol.FetchPartition{Index: partition, FetchOffset: offset, LastFetchedEpoch: -1, MaxBytes: 1 << 20})
}

func (f *fakeFollower) partition(index int32) *replica.Partition {
	p, err := f.h.Replicas.Partition("t", index)
	f.must(err)
	return p
}

func (f *fakeFollower) append(partition int32) {
	_, err := f.partition(partition).Append(batch("v"), replica.AppendOptions{Acks: replica.AcksLeader})
	f.must(err)
}

// send returns when the leader has its reply.
func (f *fakeFollower) send(maxBytes int32) *flight {
	f.req.ReplicaID, f.req.MaxWaitMillis, f.req.MinBytes, f.req.MaxBytes = 2, 500, 1, maxBytes
	req := &kmsg.FetchRequest{Version: protocol.FollowerFetchVersion}
	f.must(req.ReadFrom(protocol.AppendFetchRequest(nil, &f.req)))
	flight, err := f.begin(f.ctx, req)
	f.must(err)
	return flight
}

// fetch returns how many partitions the leader had in its queue, and what it answered.
func (f *fakeFollower) fetch(maxBytes int32) string {
	flight := f.send(maxBytes)
	text := fmt.Sprint(len(f.session.follower.session.Visited()), " visited")
	body, err := flight.end()
	f.must(err)
	resp := kmsg.FetchResponse{Version: protocol.FollowerFetchVersion}
	f.must(resp.ReadFrom(body))
	f.req = protocol.FetchRequest{SessionID: resp.SessionID, SessionEpoch: f.req.SessionEpoch + 1}
	if resp.ErrorCode != 0 {
		return protocol.Code(resp.ErrorCode).Name()
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions[:min(5, len(t.Partitions))] {
			text += fmt.Sprintf("; %d: %s hw %d %v", p.Partition, protocol.Code(p.ErrorCode).Name(), p.HighWatermark, values(f, p.RecordBatches))
		}
	}
	return text
}

func (f *fakeFollower) want(maxBytes int32, want string) {
	f.Helper()
	if got := f.fetch(maxBytes); got != want {
		f.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestFollowerSession(t *testing.T) {
	withNode(t, map[string]string{"ottla.durability": "page-cache"}, func(t *testing.T, x *fixture) {
		f := newFakeFollower(x, 100)
		for range 20 { // until the waits are long
			f.want(1000, "0 visited")
		}
		begin := time.Now()
		time.AfterFunc(time.Millisecond, func() { f.append(7) })
		f.want(1000, "1 visited; 7: NONE hw 0 [v]")
		f.at(7, 1)
		f.want(1000, "1 visited; 7: NONE hw 1 []")
		if time.Since(begin) != 501*time.Millisecond {
			t.Errorf("records must end a wait, and a high watermark must not: %v", time.Since(begin))
		}
		f.fetch(1000)

		// A full response starves no partition.
		f.append(1)
		f.append(1)
		f.append(2)
		f.want(1, "2 visited; 1: NONE hw 0 [v]")
		f.want(1, "2 visited; 2: NONE hw 0 [v]")

		// Forgotten and refused partitions leave the session.
		f.req.Forgotten = []protocol.ForgottenTopic{{ID: followedTopic, Partitions: []int32{1}}}
		f.at(2, 9)
		f.at(100, 0)
		f.want(1000, "2 visited; 2: OFFSET_OUT_OF_RANGE hw 0 []; 100: UNKNOWN_TOPIC_OR_PARTITION hw -1 []")
		f.append(1)
		f.append(2)
		f.req.Forgotten = []protocol.ForgottenTopic{{ID: followedTopic, Partitions: []int32{2, 100}}}
		f.want(1000, "0 visited")

		f.req.SessionEpoch++
		f.want(1000, "INVALID_FETCH_SESSION_EPOCH")
		f.want(1000, "FETCH_SESSION_ID_NOT_FOUND")
		f.req.SessionEpoch = 0
		f.at(3, 0)
		f.want(1000, "1 visited; 3: NONE hw 0 []")
		f.close()
		synctest.Wait()
		if x.h.Followers.Partitions() != 0 {
			t.Errorf("%d partitions are watched after the connection has ended", x.h.Followers.Partitions())
		}
	})
}

// A follower that is far behind on thousands of partitions needs hundreds of responses.
func TestFullResponseReadsOnlyWhatChanged(t *testing.T) {
	withNode(t, map[string]string{"ottla.durability": "page-cache"}, func(t *testing.T, x *fixture) {
		f := newFakeFollower(x, 4)
		for p := range int32(4) {
			f.append(p)
		}
		f.want(1, "4 visited; 0: NONE hw 0 [v]")
		f.append(3)
		queue := f.session.follower.session.Visited() // 1, 2, 3, 0
		unchanged, changed := queue[1], queue[2]
		unchanged.Read.LogEnd++ // a read would set it back
		f.want(1, "4 visited; 1: NONE hw 0 [v]")
		if unchanged.Read.LogEnd != 2 || changed.Read.LogEnd != 2 {
			t.Errorf("log ends %d and %d, want 2 and 2", unchanged.Read.LogEnd, changed.Read.LogEnd)
		}
		f.want(1, "4 visited; 2: NONE hw 0 [v]")
		f.want(1, "4 visited; 3: NONE hw 0 [v]")
	})
}

func TestHeldPartitionGivesNothingAndDoesNotCount(t *testing.T) {
	withNode(t, map[string]string{"ottla.durability": "page-cache"}, func(t *testing.T, x *fixture) {
		f := newFakeFollower(x, 1)
		f.append(0)
		f.append(0)
		f.req.Add(followedTopic, protocol.FetchPartition{FetchOffset: 1, LastFetchedEpoch: -1})
		f.want(1000, "1 visited")
		f.want(1000, "1 visited")
		if hw := f.partition(0).HighWatermark(); hw != 0 {
			t.Errorf("high watermark %d", hw)
		}
		f.at(0, 1)
		if got := f.fetch(1000); f.partition(0).HighWatermark() != 1 || !strings.HasSuffix(got, "[v]") {
			t.Error("the partition is still held")
		}
	})
}

func TestResponseBreaksOffAfterTruncation(t *testing.T) {
	withNode(t, map[string]string{"ottla.durability": "page-cache"}, func(t *testing.T, x *fixture) {
		f := newFakeFollower(x, 1)
		f.append(0)
		flight := f.send(1000)
		defer flight.drop()
		payload, err := flight.reply.Encode(nil)
		f.must(err)
		region := payload.Regions[0]
		if file, _ := region.File(); file == nil {
			t.Error("no file for sendfile")
		}
		f.must(f.partition(0).Log().TruncateTo(0))
		f.append(0) // the same size at the same position
		_, err = region.ReadAt(make([]byte, region.Len()), 0)
		if pinned := region.Pin(); !errors.Is(err, storage.ErrTruncated) || !errors.Is(pinned, storage.ErrTruncated) {
			t.Errorf("the other batch can be sent: %v, by sendfile: %v", err, pinned)
		}
	})
}
