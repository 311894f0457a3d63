package broker

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/client/sites"
	"ottla/internal/config"
	"ottla/internal/metadata"
	mirrors "ottla/internal/mirror/link"
	"ottla/internal/protocol"
	"ottla/internal/record"
	"ottla/internal/replica"
	"ottla/internal/security"
	"ottla/internal/xsync"
)

// site is one of two clusters on a network. Its mirror has the name "m".
type site struct {
	*cluster
	ids   []int32
	admin *kgo.Client
	conns map[*Node]*client
}

// newSite starts nodes on the network of another site, which may be nil.
func newSite(t *testing.T, beside *site, ids []int32, set ...string) *site {
	var voters []string
	for _, id := range ids {
		voters = append(voters, fmt.Sprintf("%d@n%d:9093", id, id))
	}
	set = slices.Concat(oneCoordinator, []string{"controller.quorum.voters=" + strings.Join(voters, ","), fmt.Sprint("default.replication.factor=", len(ids))}, set)
	s := &site{cluster: newCluster(t, set...), ids: ids, conns: map[*Node]*client{}}
	if beside != nil {
		s.net, s.outside = beside.net, beside.outside
	}
	s.start(ids...)
	s.admin, _ = s.newClient(t.Context(), sites.MirrorOptions()...)
	t.Cleanup(s.admin.Close)
	return s
}

// await looks less often than cluster.await, because most problems take ten seconds to count.
func (s *site) await(what string, holds func() bool) {
	s.Helper()
	s.cluster.await(what, func() bool { return holds() || !xsync.Sleep(s.Context(), 90*time.Millisecond) })
}

func (s *site) addrs() (addrs []string) {
	for _, id := range s.ids {
		addrs = append(addrs, hostOf(id)+":9092")
	}
	return addrs
}

func (s *site) newClient(_ context.Context, opts ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append(opts, kgo.SeedBrokers(s.addrs()...), kgo.Dialer(s.outside.Dial), kgo.DisableClientMetrics())...)
}

// withSites gives the source and the mirror so many nodes each. The source has the topic "t".
func withSites(t *testing.T, nodes int, test func(t *testing.T, source, mirror *site), set ...string) {
	t.Helper()
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		source := newSite(t, nil, []int32{11, 12, 13}[:nodes], set...)
		source.place("t", source.ids...)
		test(t, source, newSite(t, source, []int32{1, 2, 3}[:nodes], set...))
	})
}

// lead waits for the leader of a topic's first partition.
func (s *site) lead(topic string) (n *Node, p *replica.Partition) {
	s.Helper()
	s.await("a leader of "+topic, func() bool {
		t := s.image().TopicByName(topic)
		if t == nil || s.nodes[t.Partition(0).Leader] == nil {
			return false
		}
		var err error
		n = s.nodes[t.Partition(0).Leader]
		p, err = n.replicas.Partition(topic, 0)
		return err == nil && p.TopicPartition().TopicID == t.ID && p.Leads(t.Partition(0).LeaderEpoch) == nil
	})
	return n, p
}

// at returns a connection to that leader, or to any node before the topic exists.
func (s *site) at(topic string) *client {
	n := s.nodes[s.running()[0]]
	if s.image().TopicByName(topic) != nil {
		n, _ = s.lead(topic)
	}
	if s.conns[n] == nil {
		s.conns[n] = s.connect(n.static.NodeID)
	}
	return s.conns[n]
}

func (s *site) producer() *transactor { return &transactor{TB: s.T, leader: s.at} }

func (s *site) write(topic string, values ...string) {
	s.Helper()
	x := s.producer()
	x.ok(x.retry(func() int16 {
		_, code := s.at(topic).produce(topic, 0, values...)
		return int16(code)
	}))
}

// bytesOf returns the committed batches of a topic's first partition, without their leader epochs.
func (s *site) bytesOf(topic string) (all []byte) {
	_, p := s.lead(topic)
	for b, err := range p.Log().Batches(p.Log().StartOffset(), p.HighWatermark()) {
		if err != nil {
			s.Fatal(err)
		}
		all = append(all, b...)
		record.Batch(all[len(all)-len(b):]).SetLeaderEpoch(0)
	}
	return all
}

func (s *site) awaitCopy(of *site, topic string) {
	s.Helper()
	s.await("an equal copy of "+topic, func() bool { return bytes.Equal(s.bytesOf(topic), of.bytesOf(topic)) })
}

func (s *site) awaitValues(topic string, want ...string) {
	s.Helper()
	s.await(fmt.Sprintf("%q in %s", want, topic), func() bool {
		n, p := s.lead(topic)
		got, _ := s.serviceReads(n.static.NodeID, topic, p.Log().StartOffset(), -1, replica.ReadCommitted)
		return slices.Equal(got, want)
	})
}

func (s *site) try(c mirrors.Command) (*mirrors.Result, error) {
	c.Name = "m"
	return s.nodes[s.running()[0]].mirrors.Do(s.Context(), &c)
}

func (s *site) command(c mirrors.Command) *mirrors.Result {
	s.Helper()
	r, err := s.try(c)
	if err != nil || len(r.Obstacles) > 0 {
		s.Fatalf("%s: %+v, %v", c.Action, r, err)
	}
	s.settle()
	return r
}

func (s *site) follow(from ...string) {
	s.Helper()
	s.command(mirrors.Command{Action: mirrors.Create, Settings: &mirrors.Settings{From: from}})
}

func (s *site) status() *mirrors.Status {
	var parts []mirrors.Status
	for _, id := range s.running() {
		parts = append(parts, s.nodes[id].mirrors.Describe()...)
	}
	if len(parts) == 0 {
		return new(mirrors.Status)
	}
	return &mirrors.Merge(parts)[0]
}

// awaitProblem waits until both the status and the health of a node name a problem.
func (s *site) awaitProblem(part string) {
	s.Helper()
	defer func() {
		if s.Failed() {
			s.Logf("%+v", s.status())
		}
	}()
	s.await("the problem "+part, func() bool {
		warned := slices.ContainsFunc(s.running(), func(id int32) bool { return strings.Contains(fmt.Sprint(s.nodes[id].warnings()), part) })
		return warned && strings.Contains(fmt.Sprint(s.status().Problems()), part)
	})
}

func (s *site) awaitCurrent() {
	s.Helper()
	defer func() {
		if s.Failed() {
			s.Logf("%+v %+v", s.status(), s.status().Sync)
		}
	}()
	s.await("a mirror without lag and problems", func() bool {
		status := s.status()
		return len(status.Topics) > 0 && len(status.Problems()) == 0 && !slices.ContainsFunc(status.Topics, func(t mirrors.Topic) bool {
			return slices.ContainsFunc(t.Partitions, func(p mirrors.Partition) bool { return !p.Matches || p.Lag() > 0 })
		})
	})
}

func (s *site) promote(c mirrors.Command) *sites.Promotion {
	s.Helper()
	c.Name = "m"
	p, err := sites.Promote(s.Context(), s.admin, c, 30*time.Second, nil)
	if err != nil || !p.Done {
		s.Fatalf("%s: %v, %+v", c.Action, err, p)
	}
	s.settle()
	return p
}

func (s *site) wantObstacle(part string) {
	s.Helper()
	s.await("the obstacle "+part, func() bool {
		r, err := s.try(mirrors.Command{Action: mirrors.Promote, DryRun: true})
		return strings.Contains(fmt.Sprint(r.Obstacles, err), part)
	})
	if r, _ := s.try(mirrors.Command{Action: mirrors.Promote}); r.Done {
		s.Fatalf("it was promoted despite %q", part)
	}
}

func (s *site) set(topic string, configs ...string) {
	s.Helper()
	if code, message := s.at("").change(topic, configs...); code != protocol.None {
		s.Fatalf("%v: %v: %s", configs, code, message)
	}
	s.settle()
}

func (s *site) config(topic, name string) string {
	value, _ := s.image().Config(metadata.ResourceTopic, topic, name)
	return value
}

// commit commits an offset of the group "g" in the first partition of "t".
func (s *site) commit(offset int64, leaderEpoch int32) {
	s.Helper()
	s.nodes[s.running()[0]].createInternalTopic(s.Context(), config.OffsetsTopic)
	req := &kmsg.OffsetCommitRequest{Group: "g", Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{{
		Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: leaderEpoch, Metadata: new("note")}},
	}}}
	x := s.producer()
	x.ok(x.retry(func() int16 {
		return ask[*kmsg.OffsetCommitResponse](s.at(config.OffsetsTopic), 8, req).Topics[0].Partitions[0].ErrorCode
	}))
}

func (s *site) committed() kmsg.OffsetFetchResponseTopicPartition {
	req := &kmsg.OffsetFetchRequest{Group: "g", Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "t", Partitions: []int32{0}}}}
	if resp := ask[*kmsg.OffsetFetchResponse](s.at(config.OffsetsTopic), 7, req); len(resp.Topics) > 0 {
		return resp.Topics[0].Partitions[0]
	}
	return kmsg.OffsetFetchResponseTopicPartition{Offset: -1}
}

func (s *site) awaitCommitted(offset int64) {
	s.Helper()
	s.await(fmt.Sprint("the group at ", offset), func() bool { return s.committed().Offset == offset })
}

// delayMetadata lets some nodes hear later from the others than from clients.
func (s *site) delayMetadata(ids ...int32) {
	s.net.SetLatency(func(from, to string) time.Duration {
		if from != "outside" && slices.ContainsFunc(ids, func(id int32) bool { return to == hostOf(id) }) {
			return 50 * time.Millisecond
		}
		return 0
	})
}

func (s *site) restartAll() {
	s.kill(s.ids...)
	s.start(s.ids...)
}

// oldKafka answers as a broker of Kafka 2.1 with one partition of the topic "t", whose log the test sets.
type oldKafka struct {
	mu      sync.Mutex
	cluster string
	start   int64
	log     []record.Batch
	configs map[string]string
	// perFetch limits the batches of a response, unless it is 0.
	perFetch int
	// fetched may change each response to a fetch.
	fetched func(*kmsg.FetchResponse)
}

const oldAddr = "old:9092"

// withOldKafka has not created the mirror yet.
func withOldKafka(t *testing.T, nodes int, test func(t *testing.T, k *oldKafka, mirror *site)) {
	t.Helper()
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		k := &oldKafka{cluster: "old", configs: map[string]string{"cleanup.policy": "delete", "retention.ms": "-1"}}
		mirror := newSite(t, nil, []int32{1, 2, 3}[:nodes])
		host := mirror.net.Host("old")
		listener, err := host.Listen("tcp", ":9092")
		if err != nil {
			t.Fatal(err)
		}
		var serving sync.WaitGroup
		serving.Go(func() {
			for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
				serving.Go(func() { k.serve(conn) })
			}
		})
		t.Cleanup(func() {
			host.Kill()
			serving.Wait()
		})
		test(t, k, mirror)
	})
}

func (k *oldKafka) with(change func()) {
	k.mu.Lock()
	defer k.mu.Unlock()
	change()
}

func (k *oldKafka) add(batches ...record.Batch) { k.with(func() { k.log = append(k.log, batches...) }) }

// valuesAt returns a batch from an offset on. Each value is also its key, and "" is a record that compaction has removed.
func valuesAt(offset int64, values ...string) record.Batch {
	return batchAt(record.BuilderOptions{BaseOffset: offset}, values...)
}

func batchAt(o record.BuilderOptions, values ...string) record.Batch {
	o.LeaderEpoch, o.LastOffsetDelta = 50, int32(len(values)-1)
	b := record.NewBuilder(o)
	for i, value := range values {
		if value != "" {
			b.AppendAt(int32(i), 946684800000, []byte(value), []byte(value))
		}
	}
	batch, _ := b.Build()
	return batch
}

func (k *oldKafka) serve(conn net.Conn) {
	defer conn.Close()
	for size := make([]byte, 4); ; {
		if _, err := io.ReadFull(conn, size); err != nil {
			return
		}
		r := kbin.Reader{Src: make([]byte, binary.BigEndian.Uint32(size))}
		if _, err := io.ReadFull(conn, r.Src); err != nil {
			return
		}
		req, version, correlation := kmsg.RequestForKey(r.Int16()), r.Int16(), r.Int32()
		r.NullableString()
		req.SetVersion(version)
		resp := req.ResponseKind()
		if _, hello := req.(*kmsg.ApiVersionsRequest); hello && version > 2 {
			resp = &kmsg.ApiVersionsResponse{ErrorCode: int16(protocol.UnsupportedVersion)}
		} else if req.ReadFrom(r.Src) != nil {
			return
		} else if !k.answer(req, resp) {
			<-time.After(100 * time.Millisecond)
		}
		body := resp.AppendTo(kbin.AppendInt32(nil, correlation))
		if _, err := conn.Write(kbin.AppendBytes(nil, body)); err != nil {
			return
		}
	}
}

// answer returns false for a fetch without records.
func (k *oldKafka) answer(req kmsg.Request, resp kmsg.Response) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	end := k.start
	if len(k.log) > 0 {
		end = max(end, k.log[len(k.log)-1].NextOffset())
	}
	switch resp := resp.(type) {
	case *kmsg.ApiVersionsResponse:
		for key, highest := range map[kmsg.Key]int16{kmsg.Fetch: 10, kmsg.ListOffsets: 4, kmsg.Metadata: 7, kmsg.ListGroups: 2, kmsg.ApiVersions: 2, kmsg.DescribeConfigs: 2} {
			resp.ApiKeys = append(resp.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: key.Int16(), MaxVersion: highest})
		}
	case *kmsg.MetadataResponse:
		resp.ClusterID, resp.ControllerID, resp.Brokers = new(k.cluster), 7, []kmsg.MetadataResponseBroker{{NodeID: 7, Host: "old", Port: 9092}}
		resp.Topics = []kmsg.MetadataResponseTopic{{Topic: new("t"), Partitions: []kmsg.MetadataResponseTopicPartition{{Leader: 7, LeaderEpoch: 50}}}}
	case *kmsg.DescribeConfigsResponse:
		resp.Resources = []kmsg.DescribeConfigsResponseResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t"}}
		if req.(*kmsg.DescribeConfigsRequest).Resources[0].ResourceType == kmsg.ConfigResourceTypeBroker {
			resp.Resources[0].ErrorCode = int16(protocol.ClusterAuthorizationFailed)
		}
		for name, value := range k.configs {
			resp.Resources[0].Configs = append(resp.Resources[0].Configs, kmsg.DescribeConfigsResponseResourceConfig{Name: name, Value: &value})
		}
	case *kmsg.ListOffsetsResponse:
		if req.(*kmsg.ListOffsetsRequest).Topics[0].Partitions[0].Timestamp == replica.Earliest {
			end = k.start
		}
		resp.Topics = []kmsg.ListOffsetsResponseTopic{{Topic: "t", Partitions: []kmsg.ListOffsetsResponseTopicPartition{{Offset: end}}}}
	case *kmsg.FetchResponse:
		from, got := req.(*kmsg.FetchRequest).Topics[0].Partitions[0].FetchOffset, kmsg.FetchResponseTopicPartition{HighWatermark: end}
		left := cmp.Or(k.perFetch, len(k.log))
		for _, b := range k.log {
			if b.NextOffset() > from && from >= k.start && left > 0 {
				got.RecordBatches, left = append(got.RecordBatches, b...), left-1
			}
		}
		if from < k.start || from > end {
			got.ErrorCode = int16(protocol.OffsetOutOfRange)
		}
		resp.Topics = []kmsg.FetchResponseTopic{{Topic: "t", Partitions: []kmsg.FetchResponseTopicPartition{got}}}
		if k.fetched != nil {
			k.fetched(resp)
		}
		return len(got.RecordBatches) > 0
	}
	return true
}

var withACLs = []string{"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS"}

func reading(principal string, permission acl.Permission, topic string) acl.Binding {
	return acl.Binding{Type: acl.Topic, Name: topic, Pattern: acl.Literal, Principal: principal, Host: acl.Wildcard, Operation: acl.Read, Permission: permission}
}

func (s *site) changeACLs(change func(context.Context, *kgo.Client, []acl.Binding) ([]error, error), bindings ...acl.Binding) {
	s.Helper()
	if errs, err := change(s.Context(), s.admin, bindings); cmp.Or(err, cmp.Or(errs...)) != nil {
		s.Fatal(err, errs)
	}
	s.settle()
}

func (s *site) hasACL(b acl.Binding) bool {
	for record := range s.image().ACLs() {
		if security.Binding(record) == b {
			return true
		}
	}
	return false
}
