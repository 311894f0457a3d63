package replication

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/interbroker"
	"ottla/internal/metadata"
	"ottla/internal/metrics"
	"ottla/internal/protocol"
	"ottla/internal/record"
	"ottla/internal/replica"
	"ottla/internal/testkit/replicatest"
)

var topicID = metadata.UUID{0xa, 15: 1}

// fixture is broker 1 with the topic t. The test plays broker 2 and the controller.
type fixture struct {
	*testing.T
	*replicatest.Node
	service *Service
	log     logged

	conns       chan net.Conn
	conn        net.Conn
	correlation []byte // of the fetch that waits for its answer
	maxWait     int32  // of that fetch
	proposed    chan *kmsg.AlterPartitionRequest
	decided     chan protocol.Code
	kafka       atomic.Bool // the controller runs Apache Kafka
	negotiates  atomic.Bool // new connections begin with ApiVersions, and allow reading ahead
}

func inBubble(t *testing.T, test func(x *fixture), set ...string) {
	synctest.Test(t, func(t *testing.T) {
		// A delayed syncfs holds no mutex, which would stop the time of the bubble.
		x := &fixture{
			T: t, Node: replicatest.Start(t, append(set, "node.id=1", "ottla.flush.method=syncfs")...),
			conns: make(chan net.Conn, 16), proposed: make(chan *kmsg.AlterPartitionRequest, 16), decided: make(chan protocol.Code),
		}
		begin := time.Now()
		x.service = New(Options{
			NodeID: 1, BrokerEpoch: func() int64 { return 7 }, Config: func() *config.Broker { return x.Config },
			Connect: x.connect, AlterPartition: x.alterPartition, KafkaLeads: x.kafka.Load, Storage: x.Storage,
			Elapsed: func() time.Duration { return time.Since(begin) }, Metrics: new(metrics.Replication), Log: slog.New(slog.NewTextHandler(&x.log, nil)),
		})
		x.service.Start(x.Replicas)
		defer x.service.Close()
		x.Commit(&metadata.TopicRecord{Name: "t", TopicID: topicID}, &metadata.RegisterBrokerRecord{BrokerID: 2, BrokerEpoch: 9})
		test(x)
	})
}

// pass lets time of the bubble pass.
func (*fixture) pass(d time.Duration) { time.Sleep(d) }

func (x *fixture) must(err error) {
	x.Helper()
	if err != nil {
		x.Fatal(err)
	}
}

// elect commits the state of a partition on the brokers 1 and 2.
func (x *fixture) elect(partition, leader, epoch int32, isr ...int32) *replica.Partition {
	r := x.Partition(topicID, partition, epoch)
	r.Leader, r.Replicas, r.ISR, r.Directories = leader, []int32{1, 2}, isr, make([]metadata.UUID, 2)
	x.Commit(r)
	p, err := x.Replicas.Partition("t", partition)
	x.must(err)
	x.service.RoleChanged(p)
	return p
}

func (x *fixture) connect(ctx context.Context, _ int32) (conn *interbroker.Conn, err error) {
	ours, theirs := net.Pipe()
	x.conns <- ours
	if conn = interbroker.New(theirs, ""); x.negotiates.Load() {
		_, err = conn.Negotiate(ctx)
	}
	return conn, err
}

func (x *fixture) readFrame() []byte {
	x.Helper()
	var size uint32
	x.must(binary.Read(x.conn, binary.BigEndian, &size))
	frame := make([]byte, size)
	_, err := io.ReadFull(x.conn, frame)
	x.must(err)
	x.correlation = frame[4:8]
	return frame
}

func (x *fixture) readFetch() kmsg.FetchRequest {
	x.Helper()
	const header = 11 // with an empty client id
	req := kmsg.FetchRequest{Version: protocol.FollowerFetchVersion}
	x.must(req.ReadFrom(x.readFrame()[header:]))
	x.maxWait = req.MaxWaitMillis
	return req
}

// wantFetch reads the next fetch. want is "new" or "next" for the session, then
// -PARTITION for each forgotten partition and PARTITION@OFFSET/EPOCH for each named one.
// A partition of which no bytes are requested has the suffix :held, and one that reads ahead :READOFFSET.
func (x *fixture) wantFetch(want string) {
	x.Helper()
	if strings.HasPrefix(want, "new") {
		if x.conn = <-x.conns; x.negotiates.Load() {
			x.readFrame()
			versions := kmsg.ApiVersionsResponse{Version: 3, FinalizedFeaturesEpoch: -1}
			versions.UnknownTags.Set(protocol.ReadAheadTag, nil)
			x.send(x.frame(&versions))
		}
	}
	req := x.readFetch()
	words := []string{map[bool]string{true: "new", false: "next"}[req.SessionEpoch == 0]}
	for _, t := range req.ForgottenTopics {
		words = append(words, fmt.Sprint("-", t.Partitions[0]))
	}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			held := map[bool]string{true: ":held"}[p.PartitionMaxBytes == 0]
			if read, ahead := protocol.Tag(&p.UnknownTags, protocol.ReadAheadTag); ahead {
				held += fmt.Sprint(":", binary.BigEndian.Uint64(read))
			}
			words = append(words, fmt.Sprintf("%d@%d/%d%s", p.Partition, p.FetchOffset, p.LastFetchedEpoch, held))
		}
	}
	slices.Sort(words[1:])
	if strings.Join(words, " ") != want || req.ReplicaState.Epoch != 7 {
		x.Fatalf("fetch %v of %+v, want %s", words, req.ReplicaState, want)
	}
}

type answer = kmsg.FetchResponseTopicPartition

// response is the frame that answers the waiting fetch.
func (x *fixture) response(partitions ...answer) []byte {
	resp := kmsg.FetchResponse{Version: protocol.FollowerFetchVersion, SessionID: 1, Topics: []kmsg.FetchResponseTopic{{TopicID: topicID, Partitions: partitions}}}
	return x.frame(&resp)
}

func (x *fixture) frame(resp kmsg.Response) []byte {
	body := slices.Clone(x.correlation)
	if resp.IsFlexible() && resp.Key() != kmsg.ApiVersions.Int16() {
		body = append(body, 0)
	}
	body = resp.AppendTo(body)
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...)
}

// send writes to the follower in small packets.
func (x *fixture) send(bytes []byte) {
	x.Helper()
	for packet := range slices.Chunk(bytes, 1500) {
		_, err := x.conn.Write(packet)
		x.must(err)
	}
}

// reply answers the waiting fetch and reads the next one.
func (x *fixture) reply(next string, partitions ...answer) {
	x.Helper()
	x.send(x.response(partitions...))
	x.wantFetch(next)
}

// large is an answer with three batches of 100 KB, from an offset on.
func (x *fixture) large(partition int32, offset int64) answer {
	a := x.records(partition, offset, 5, 0)
	a.RecordBatches = nil
	for i := range int64(3) {
		a.RecordBatches = append(a.RecordBatches, x.batch(offset+i, 5, make([]byte, 100_000))...)
	}
	return a
}

func (x *fixture) batch(offset int64, epoch int32, value []byte) record.Batch {
	builder := record.NewBuilder(record.BuilderOptions{})
	builder.Append(time.Now().UnixMilli(), nil, value)
	b, err := builder.Build()
	x.must(err)
	b.SetBaseOffset(offset)
	b.SetLeaderEpoch(epoch)
	return b
}

// records is an answer with one record.
func (x *fixture) records(partition int32, offset int64, epoch int32, highWatermark int64) answer {
	a := kmsg.NewFetchResponseTopicPartition()
	a.Partition, a.HighWatermark, a.LogStartOffset, a.RecordBatches = partition, highWatermark, 0, x.batch(offset, epoch, []byte("value"))
	return a
}

func (x *fixture) alterPartition(ctx context.Context, req *kmsg.AlterPartitionRequest) *kmsg.AlterPartitionResponse {
	x.proposed <- req
	select {
	case <-ctx.Done():
		return &kmsg.AlterPartitionResponse{ErrorCode: int16(protocol.RequestTimedOut)}
	case code := <-x.decided:
		epoch := req.Topics[0].Partitions[0].PartitionEpoch
		if !x.kafka.Load() { // the tests let Kafka accept only an unchanged ISR
			epoch++
		}
		return &kmsg.AlterPartitionResponse{Topics: []kmsg.AlterPartitionResponseTopic{{
			TopidID: topicID, Partitions: []kmsg.AlterPartitionResponseTopicPartition{{ErrorCode: int16(code), PartitionEpoch: epoch}},
		}}}
	}
}

// wantProposal reads the next request to the controller. want is BROKER/EPOCH of each member.
func (x *fixture) wantProposal(want ...string) {
	x.Helper()
	var got []string
	select {
	case req := <-x.proposed:
		for _, m := range req.Topics[0].Partitions[0].NewEpochISR {
			got = append(got, fmt.Sprint(m.BrokerID, "/", m.BrokerEpoch))
		}
	case <-time.After(10 * time.Second):
	}
	if !slices.Equal(got, want) {
		x.Fatalf("proposed %v, want %v", got, want)
	}
}
