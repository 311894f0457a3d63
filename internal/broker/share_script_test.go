package broker

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/record"
	"ottla/internal/share"
	"ottla/internal/testkit/golden"
	"ottla/internal/vfs"
)

// smallShares keeps the internal topics small.
var smallShares = []string{
	"offsets.topic.num.partitions=1", "share.coordinator.state.topic.num.partitions=1", "transaction.state.log.num.partitions=1", "ottla.disk.reserve.bytes=0",
}

// sharer is a member of the share group "g" that speaks the protocol by hand.
type sharer struct {
	*client
	id             string
	topic          metadata.UUID
	epoch, session int32
	waiting        *kmsg.ShareFetchRequest // sent and not answered
	since          time.Time
}

// heartbeat sends a heartbeat and keeps the epoch of the answer.
func (m *sharer) heartbeat(topics ...string) (resp *kmsg.ShareGroupHeartbeatResponse) {
	m.coordinated("heartbeat", func() protocol.Code {
		resp = ask[*kmsg.ShareGroupHeartbeatResponse](m.client, 1, &kmsg.ShareGroupHeartbeatRequest{GroupID: "g", MemberID: m.id, MemberEpoch: m.epoch, SubscribedTopicNames: topics})
		if code := protocol.Code(resp.ErrorCode); code == protocol.CoordinatorLoadInProgress || code == protocol.NotCoordinator {
			return code
		}
		return protocol.None
	})
	m.epoch = max(0, resp.MemberEpoch)
	return resp
}

// fetchOf returns the next ShareFetch of the session.
func (m *sharer) fetchOf(records int32, partitions ...int32) *kmsg.ShareFetchRequest {
	req := &kmsg.ShareFetchRequest{
		Version: 2, GroupID: new("g"), MemberID: &m.id, ShareSessionEpoch: m.session, MaxWaitMillis: 500, MaxBytes: 1 << 20, MaxRecords: records, BatchSize: records,
		Topics: []kmsg.ShareFetchRequestTopic{{TopicID: m.topic}},
	}
	for _, p := range partitions {
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, kmsg.ShareFetchRequestTopicPartition{Partition: p})
	}
	m.session++
	return req
}

// acquire fetches from partition 0, and returns the answer as text.
func (m *sharer) acquire(records int32) string {
	return showShares(m, ask[*kmsg.ShareFetchResponse](m.client, 2, m.fetchOf(records, 0)))
}

// acknowledge sends ranges of partition 0, such as 0-3:accept.
func (m *sharer) acknowledge(ranges ...string) protocol.Code {
	req := &kmsg.ShareAcknowledgeRequest{GroupID: new("g"), MemberID: &m.id, ShareSessionEpoch: m.session, IsRenewAck: true}
	m.session++
	var p kmsg.ShareAcknowledgeRequestTopicPartition
	for _, r := range ranges {
		var b kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch
		var kind string
		if _, err := fmt.Sscanf(r, "%d-%d:%s", &b.FirstOffset, &b.LastOffset, &kind); err != nil {
			m.Fatal(r, err)
		}
		b.AcknowledgeTypes = []int8{int8(slices.Index([]string{"gap", "accept", "release", "reject", "renew", "giveback"}, kind))}
		p.AcknowledgementBatches = append(p.AcknowledgementBatches, b)
	}
	req.Topics = []kmsg.ShareAcknowledgeRequestTopic{{TopicID: m.topic, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{p}}}
	resp := ask[*kmsg.ShareAcknowledgeResponse](m.client, 2, req)
	if resp.ErrorCode != 0 {
		return protocol.Code(resp.ErrorCode)
	}
	return protocol.Code(resp.Topics[0].Partitions[0].ErrorCode)
}

// showShares prints acquired ranges with their delivery counts, and then the
// record batches in brackets.
func showShares(t testing.TB, resp *kmsg.ShareFetchResponse) string {
	var words []string
	if resp.ErrorCode != 0 {
		return protocol.Code(resp.ErrorCode).Name()
	}
	for _, topic := range resp.Topics {
		for _, p := range topic.Partitions {
			if p.Partition != 0 && len(p.Records) > 0 {
				words = append(words, fmt.Sprintf("partition %d:", p.Partition))
			}
			if p.ErrorCode != 0 {
				words = append(words, protocol.Code(p.ErrorCode).Name())
			}
			for _, a := range p.AcquiredRecords {
				words = append(words, fmt.Sprintf("%d-%d×%d", a.FirstOffset, a.LastOffset, a.DeliveryCount))
			}
			for rest := p.Records; len(rest) > 0; {
				b, next, err := record.Next(rest)
				if err != nil || b.CheckCRC() != nil {
					t.Fatal("a broken batch", err)
				}
				words, rest = append(words, showBatch(t, b)), next
			}
		}
	}
	if words == nil {
		return "nothing"
	}
	return strings.Join(words, " ")
}

// showBatch prints the range of a batch. If that has gaps, the offsets of the records follow.
func showBatch(t testing.TB, b record.Batch) string {
	text := fmt.Sprintf("%d-%d", b.BaseOffset(), b.LastOffset())
	if b.Count() > b.LastOffsetDelta() {
		return "[" + text + "]"
	}
	var offsets []string
	for r, err := range b.Records(record.NewCodecs()) {
		if err != nil {
			t.Fatal(err)
		}
		offsets = append(offsets, fmt.Sprintf("%d%s", r.Offset, r.Key))
	}
	return "[" + text + ": " + strings.Join(offsets, " ") + "]"
}

// setConfigs sets configs of a resource.
func (c *client) setConfigs(kind kmsg.ConfigResourceType, name string, configs map[string]string) protocol.Code {
	r := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kind, ResourceName: name}
	for key, value := range configs {
		r.Configs = append(r.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Value: &value})
	}
	req := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{r}}
	return protocol.Code(ask[*kmsg.IncrementalAlterConfigsResponse](c, 1, req).Resources[0].ErrorCode)
}

// shareOffsets returns start offsets and lags of the group "g" as text.
func (c *client) shareOffsets() string {
	req := &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: "g"}}}
	g := ask[*kmsg.DescribeShareGroupOffsetsResponse](c, 1, req).Groups[0]
	var parts []string
	for _, t := range g.Topics {
		for _, p := range t.Partitions {
			parts = append(parts, fmt.Sprintf("%s-%d start %d lag %d", t.Topic, p.Partition, p.StartOffset, p.Lag))
		}
	}
	slices.Sort(parts)
	if parts == nil {
		return protocol.Code(g.ErrorCode).Name()
	}
	return strings.Join(parts, ", ")
}

// askInFlight asks the leader about the group "g" in partition 0.
func (c *client) askInFlight() kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition {
	req := &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{
		GroupID: "g", Topics: []kmsg.DescribeShareGroupOffsetsRequestGroupTopic{{Topic: "t", Partitions: []int32{0}}},
	}}}
	protocol.SetInFlight(&req.UnknownTags, nil)
	return ask[*kmsg.DescribeShareGroupOffsetsResponse](c, 1, req).Groups[0].Topics[0].Partitions[0]
}

func (c *client) keyOrder() string {
	p, text := c.askInFlight(), "none"
	p.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag == protocol.KeyOrderTag {
			text = string(value)
		}
	})
	return text
}

func (c *client) inFlight() string {
	p := c.askInFlight()
	list, err := protocol.InFlightOf(&p.UnknownTags)
	if err != nil {
		c.Fatal(err)
	}
	return fmt.Sprint(protocol.Code(p.ErrorCode).Name(), " ", list)
}

// shareScript is a node with the share group "g", which reads the topic "t".
type shareScript struct {
	*world
	told     *golden.Output
	set      []string
	node     *Node
	admin    *client
	members  map[string]*sharer
	producer *record.ProducerInfo
}

// TestShareScripts plays testdata/share_*.txt against a whole node. The methods
// of shareScript have the commands.
func TestShareScripts(t *testing.T) {
	t.Parallel()
	golden.RunInBubble(t, "testdata/share_*.txt", func(t *testing.T, told *golden.Output) func(golden.Command) {
		s := &shareScript{world: newWorld(t, vfs.NewMem()), told: told}
		return func(c golden.Command) {
			if !s.nodeCommand(c) && !s.adminCommand(c) {
				s.memberCommand(c)
			}
			synctest.Wait()
		}
	})
}

func (s *shareScript) boot() {
	s.node, s.members = s.start(s.set...), map[string]*sharer{}
	s.admin = s.connect(s.node)
	s.admin.findCoordinator("g")
}

// outcome prints an error code, and nothing for success.
func (s *shareScript) outcome(code int16) {
	if code != 0 {
		s.told.Line("%s", protocol.Code(code).Name())
	}
}

func (s *shareScript) nodeCommand(c golden.Command) bool {
	switch c.Verb {
	case "start": // with settings
		s.set = slices.Concat(smallShares, strings.Fields(c.Rest))
		s.boot()
	case "power-loss":
		disk := s.mem.CrashClone(vfs.CrashOptions{})
		s.node.shutdown(errors.New("crashed"))
		<-s.node.ended
		s.mem, s.faults = disk, vfs.NewFault(disk)
		s.boot()
	case "sleep":
		time.Sleep(golden.Duration(s, c.Word(0)))
	case "skew": // the wall clock
		s.skew.Store(int64(golden.Duration(s, c.Word(0))))
	case "logged":
		s.told.Line("%t", strings.Contains(s.log.String(), c.Rest))
	case "figures":
		f := s.node.shareMetrics()
		s.told.Line("sessions %d, open %d, stored %d, memory in use: %t", f.Sessions, len(f.Led), len(f.Stored), f.Bytes != 0)
	case "metrics":
		web := http.Client{Transport: &http.Transport{DialContext: s.host.Dial, DisableKeepAlives: true}}
		resp, err := web.Get("http://127.0.0.1:9644/metrics")
		s.must(err)
		text, err := io.ReadAll(resp.Body)
		s.must(errors.Join(err, resp.Body.Close()))
		for _, line := range slices.Sorted(strings.SplitSeq(string(text), "\n")) {
			if strings.HasPrefix(line, c.Word(0)) {
				s.told.Line("%s", line)
			}
		}
	case "state-log":
		p, err := s.node.replicas.Partition(share.Topic, 0)
		s.must(err)
		s.told.Line("offsets %d to %d", p.Log().StartOffset(), p.Log().EndOffset()-1)
	case "dump": // the records of a topic
		p, err := s.node.replicas.Partition(c.Word(0), 0)
		s.must(err)
		for b, err := range p.Log().Batches(0, p.HighWatermark()) {
			s.must(err)
			for r, err := range b.Records(nil) {
				s.must(err)
				r.Headers = r.Headers[:len(r.Headers)-1] // the record's timestamp
				id := r.Headers[len(r.Headers)-1]
				if string(id.Key) != "__dlq.errors.topic.id" || string(id.Value) != metadata.FormatUUID(s.node.controller.Image().TopicByName("t").ID) {
					s.told.Line("the last header is %s", id)
				}
				s.told.Line("%q %q %s", r.Key, r.Value, strings.ReplaceAll(fmt.Sprintf("%s", r.Headers[:len(r.Headers)-1]), "__dlq.errors.", "…"))
			}
		}
	default:
		return false
	}
	return true
}

func (s *shareScript) adminCommand(c golden.Command) bool {
	a := s.admin
	switch c.Verb {
	case "create": // a topic with so many partitions, and configs
		a.mustCreate(c.Word(0), int32(golden.Number(s, c.Word(1))))
		fallthrough
	case "topic-config":
		s.outcome(int16(a.setConfigs(kmsg.ConfigResourceTypeTopic, c.Word(0), c.Options)))
	case "config":
		s.outcome(int16(a.setConfigs(kmsg.ConfigResourceTypeGroupConfig, "g", c.Options)))
	case "deny": // to read the topic t or the group g
		s.outcome(ask[*kmsg.CreateACLsResponse](a, 3, &kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{{
			ResourceType: map[string]kmsg.ACLResourceType{"t": kmsg.ACLResourceTypeTopic, "g": kmsg.ACLResourceTypeGroup}[c.Word(0)], ResourceName: c.Word(0),
			ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral, Principal: "User:*", Host: "*", Operation: kmsg.ACLOperationRead, PermissionType: kmsg.ACLPermissionTypeDeny,
		}}}).Results[0].ErrorCode)
	case "delete-topic":
		a.delete("t")
	case "produce": // batches of so many records
		for _, n := range c.Words {
			a.mustProduce("t", int32(c.Number("partition", 0)), slices.Repeat([]string{strings.Repeat("v", c.Number("bytes", 1))}, golden.Number(s, n))...)
		}
	case "produce-keys": // a batch for each word, with a record for each letter; a dot has no key
		for _, keys := range c.Words {
			s.produceKeys(strings.Repeat(keys, c.Number("times", 1)), int32(c.Number("partition", 0)), record.Compression(c.Number("codec", 0)))
		}
	case "key-order":
		s.told.Line("%s", a.keyOrder())
	case "produce-timeless": // a record without a timestamp
		b := record.NewBuilder(record.BuilderOptions{})
		b.Append(record.NoTimestamp, nil, nil)
		built, err := b.Build()
		s.must(err)
		s.outcome(ask[*kmsg.ProduceResponse](a, 9, produceOf("t", 0, -1, built)).Topics[0].Partitions[0].ErrorCode)
	case "in-flight":
		s.told.Line("%s", a.inFlight())
	case "begin": // a transaction with one record
		s.beginTransaction()
	case "commit", "abort":
		req := &kmsg.EndTxnRequest{TransactionalID: "x", ProducerID: s.producer.ID, ProducerEpoch: s.producer.Epoch, Commit: c.Verb == "commit"}
		s.outcome(ask[*kmsg.EndTxnResponse](a, 5, req).ErrorCode)
	case "trim":
		p, err := s.node.replicas.Partition("t", 0)
		s.must(err)
		_, err = p.DeleteRecords(int64(golden.Number(s, c.Word(0))))
		s.must(err)
	case "offsets":
		s.told.Line("%s", a.shareOffsets())
	case "alter":
		s.outcome(ask[*kmsg.AlterShareGroupOffsetsResponse](a, 0, &kmsg.AlterShareGroupOffsetsRequest{GroupID: "g", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{{
			Topic: "t", Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: int64(golden.Number(s, c.Word(0)))}},
		}}}).ErrorCode)
	case "delete-offsets":
		req := &kmsg.DeleteShareGroupOffsetsRequest{GroupID: "g", Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: "t"}}}
		s.outcome(ask[*kmsg.DeleteShareGroupOffsetsResponse](a, 0, req).ErrorCode)
	case "delete-group":
		s.outcome(ask[*kmsg.DeleteGroupsResponse](a, 2, &kmsg.DeleteGroupsRequest{Groups: []string{"g"}}).Groups[0].ErrorCode)
	case "describe":
		g := ask[*kmsg.ShareGroupDescribeResponse](a, 1, &kmsg.ShareGroupDescribeRequest{GroupIDs: []string{"g"}}).Groups[0]
		s.outcome(g.ErrorCode)
		if g.ErrorCode == 0 {
			s.told.Line("%s, epoch %d, %d members", g.GroupState, g.GroupEpoch, len(g.Members))
		}
	default:
		return false
	}
	return true
}

func (s *shareScript) produceKeys(keys string, partition int32, codec record.Compression) {
	b := record.NewBuilder(record.BuilderOptions{Compression: codec, Codecs: record.NewCodecs()})
	for _, key := range []byte(keys) {
		if key == '.' {
			b.Append(time.Now().UnixMilli(), nil, nil)
		} else {
			b.Append(time.Now().UnixMilli(), []byte{key}, nil)
		}
	}
	built, err := b.Build()
	s.must(err)
	s.outcome(ask[*kmsg.ProduceResponse](s.admin, 9, produceOf("t", partition, -1, built)).Topics[0].Partitions[0].ErrorCode)
}

func (s *shareScript) beginTransaction() {
	ask[*kmsg.FindCoordinatorResponse](s.admin, 4, &kmsg.FindCoordinatorRequest{CoordinatorType: 1, CoordinatorKeys: []string{"x"}})
	time.Sleep(time.Second) // the coordinator loads, or writes its markers
	id := ask[*kmsg.InitProducerIDResponse](s.admin, 5, &kmsg.InitProducerIDRequest{TransactionalID: new("x"), TransactionTimeoutMillis: 60_000, ProducerID: -1, ProducerEpoch: -1})
	s.producer = &record.ProducerInfo{ID: id.ProducerID, Epoch: id.ProducerEpoch}
	b := record.NewBuilder(record.BuilderOptions{Producer: s.producer, Transactional: true})
	b.Append(time.Now().UnixMilli(), nil, nil)
	built, err := b.Build()
	s.must(err)
	req := produceOf("t", 0, -1, built)
	req.TransactionID = new("x")
	s.outcome(ask[*kmsg.ProduceResponse](s.admin, 12, req).Topics[0].Partitions[0].ErrorCode)
}

// memberCommand runs a command whose first word names a connection. The member id
// is its first letter. If the word ends in -detached, the request has no session.
func (s *shareScript) memberCommand(c golden.Command) {
	m := s.members[c.Word(0)]
	if m == nil {
		m = &sharer{client: s.connect(s.node), id: c.Word(0)[:1]}
		s.members[c.Word(0)] = m
	}
	if t := s.node.controller.Image().TopicByName("t"); t != nil {
		m.topic = t.ID
	}
	if strings.HasSuffix(c.Word(0), "-detached") {
		m.session = protocol.DetachedEpoch
	}
	switch c.Verb {
	case "heartbeat": // with the topics to subscribe to
		m.epoch = int32(c.Number("epoch", int(m.epoch)))
		s.showHeartbeat(m.heartbeat(append([]string(nil), c.Words[1:]...)...))
	case "fetch", "poll": // poll does not wait for the answer
		m.waiting, m.since = m.fetchOf(int32(c.Number("max", 1000))), time.Now()
		for p := range int32(c.Number("partitions", 1)) {
			m.waiting.Topics[0].Partitions = append(m.waiting.Topics[0].Partitions, kmsg.ShareFetchRequestTopicPartition{Partition: p})
		}
		m.waiting.MaxWaitMillis = int32(c.Duration("wait", 500*time.Millisecond).Milliseconds())
		m.waiting.MinBytes, m.waiting.MaxBytes = int32(c.Number("min-bytes", 1)), int32(c.Number("max-bytes", 1<<20))
		switch c.Word(1) {
		case "exact":
			m.waiting.ShareAcquireMode = 1
		case "forget":
			m.waiting.ForgottenTopicsData = []kmsg.ShareFetchRequestForgottenTopicsData{{TopicID: m.topic, Partitions: []int32{0}}}
		}
		s.must(m.send(m.waiting))
		if c.Verb == "fetch" {
			s.told.Line("%s", s.answer(m))
		}
	case "answer":
		text := s.answer(m)
		s.told.Line("%s after %v", text, time.Since(m.since).Round(time.Second))
	case "close":
		m.session = -1
		fallthrough
	case "ack":
		s.outcome(int16(m.acknowledge(c.Words[1:]...)))
	case "disconnect":
		s.must(m.conn.Close())
		delete(s.members, c.Word(0))
	default:
		s.Fatalf("unknown command %q", c.Verb)
	}
}

func (s *shareScript) answer(m *sharer) string {
	resp, err := m.receive(m.waiting)
	s.must(err)
	return showShares(s, resp.(*kmsg.ShareFetchResponse))
}

func (s *shareScript) showHeartbeat(resp *kmsg.ShareGroupHeartbeatResponse) {
	s.outcome(resp.ErrorCode)
	if resp.ErrorCode != 0 || resp.MemberEpoch < 0 {
		return
	}
	text := fmt.Sprintf("epoch %d, again in %d ms", resp.MemberEpoch, resp.HeartbeatIntervalMillis)
	if resp.Assignment != nil {
		var topics []string
		for _, tp := range resp.Assignment.TopicPartitions {
			topics = append(topics, fmt.Sprint(s.node.controller.Image().TopicByID(tp.TopicID).Name, tp.Partitions))
		}
		slices.Sort(topics)
		text += fmt.Sprint(", assigned ", topics)
	}
	s.told.Line("%s", text)
}
