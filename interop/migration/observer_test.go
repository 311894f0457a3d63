package migration

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"ottla/internal/record"
	"ottla/internal/storage/logfile"
	"ottla/internal/testkit/securitytest"
	"ottla/internal/vfs"
	"ottla/interop/target"
)

// mixed is a cluster with a controller of Kafka, and a broker that runs Ottla.
type mixed struct {
	*Cluster
	ctx                     context.Context
	controller, java, ottla *Node
}

func newMixed(t *testing.T, o Options) *mixed {
	o.Controllers = max(o.Controllers, 1)
	c := New(t, o)
	ctx, cancel := context.WithTimeout(t.Context(), 2*limit)
	t.Cleanup(cancel)
	return &mixed{Cluster: c, ctx: ctx, controller: c.Controllers[0]}
}

func answerOf[R kmsg.Response](n *Node, req kmsg.Request) R {
	n.cluster.t.Helper()
	resp, err := n.Request(req)
	n.cluster.check(err)
	return resp.(R)
}

func topicOn(name string, partitions ...[]int32) *kmsg.CreateTopicsRequest {
	t := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1}
	for i, replicas := range partitions {
		t.ReplicaAssignment = append(t.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(i), Replicas: replicas})
	}
	return &kmsg.CreateTopicsRequest{TimeoutMillis: 60_000, Topics: []kmsg.CreateTopicsRequestTopic{t}}
}

func (m *mixed) create(via *Node, name string, partitions ...[]int32) {
	m.t.Helper()
	if code := answerOf[*kmsg.CreateTopicsResponse](via, topicOn(name, partitions...)).Topics[0].ErrorCode; code != kerr.TopicAlreadyExists.Code {
		m.check(kerr.ErrorForCode(code))
	}
}

func (m *mixed) topicAt(n *Node, name string, create bool) kmsg.MetadataResponseTopic {
	return answerOf[*kmsg.MetadataResponse](n, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}, AllowAutoTopicCreation: create}).Topics[0]
}

func (m *mixed) wantTopic(n *Node, name string) {
	m.t.Helper()
	if err := kerr.ErrorForCode(m.topicAt(n, name, false).ErrorCode); err != nil {
		m.t.Fatalf("%v does not know the topic %s: %v", n, name, err)
	}
}

func (m *mixed) wantNoError(n *Node) {
	m.t.Helper()
	// A controller of Kafka that starts on a busy machine may fail to register with itself.
	ownRegistration := regexp.MustCompile(fmt.Sprintf(`apiKey=CONTROLLER_REGISTRATION, apiVersion=\d+, clientId=%d,`, n.ID))
	// It also logs an error for each request that arrives between its election and its activation.
	tooEarly := regexp.MustCompile(`.* ERROR .*\n.*NotControllerException.*\n`)
	for line := range strings.Lines(tooEarly.ReplaceAllString(n.Log(), "")) {
		if strings.Contains(line, " ERROR ") && !strings.Contains(line, "Exceptionally slow") && !ownRegistration.MatchString(line) {
			m.t.Errorf("%v has logged: %s", n, line)
		}
	}
}

func (m *mixed) metadataFiles(n *Node, pattern string) []string {
	files, err := filepath.Glob(filepath.Join(n.MetadataDir(), pattern))
	m.check(err)
	return files
}

// Empty brokers join by Kafka's log and by its snapshot, and one falls behind the log.
func TestEmptyBrokersJoinKafka(t *testing.T) {
	quorums := []Options{{Version: Kafka39}, {Version: Kafka44, Dynamic: true}, {Version: Kafka39, Dynamic: true}, {Version: Kafka44}}
	for _, o := range target.Less(quorums, quorums[:2]) {
		t.Run(fmt.Sprint(o.Version, "-dynamic-", o.Dynamic), func(t *testing.T) {
			o.Set = []string{"controller.quorum.fetch.max.bytes=1000", "controller.quorum.fetch.snapshot.max.bytes=1000", "metadata.log.max.record.bytes.between.snapshots=30000"}
			m := newMixed(t, o)
			m.ottla = m.AddBroker()
			m.ottla.Set("num.partitions=3")
			m.Start(Kafka, m.controller)
			m.Start(Ottla, m.ottla)
			m.checkForwarding()
			m.checkBrokerConfigs()
			m.checkProducerIDs()
			m.Eventually("OFFSET_OUT_OF_RANGE", func() error { return m.fetchBeyondEnd(m.topicAt(m.ottla, "t0", false).TopicID, kerr.OffsetOutOfRange) })
			m.Stop(m.ottla)
			m.Start(Ottla, m.ottla) // it fetches the whole log again, in cut responses
			m.create(m.controller, "last", []int32{1})
			m.Stop(m.ottla)
			m.wantNoError(m.controller)

			m.trimMetadata()
			m.Start(Ottla, m.ottla, m.AddBroker())
			for _, n := range m.Brokers {
				m.wantTopic(n, "last")
				if !strings.Contains(n.Log(), "a snapshot of the metadata was copied") {
					t.Errorf("%v has copied no snapshot", n)
				}
			}
			m.checkControllerSwaps()
		})
	}
}

func (m *mixed) checkForwarding() {
	for i := range 10 {
		m.create(m.ottla, fmt.Sprint("t", i), []int32{m.ottla.ID})
		m.wantTopic(m.ottla, fmt.Sprint("t", i))
	}
	if got := m.topicAt(m.ottla, "automatic", true); len(got.Partitions) != 3 {
		m.t.Errorf("the broker's num.partitions is 3: %+v", got)
	}
	// Kafka 3.9 lacks the newest versions of these two.
	m.check(kerr.ErrorForCode(answerOf[*kmsg.AlterPartitionAssignmentsResponse](m.ottla, kmsg.NewPtrAlterPartitionAssignmentsRequest()).ErrorCode))
	m.check(kerr.ErrorForCode(answerOf[*kmsg.UpdateFeaturesResponse](m.ottla, kmsg.NewPtrUpdateFeaturesRequest()).ErrorCode))
	features := finalizedAt(m.ottla)
	if slices.ContainsFunc(features, func(f kmsg.ApiVersionsResponseFinalizedFeature) bool { return f.Name == "kraft.version" }) != m.options.Dynamic {
		m.t.Errorf("the features are %+v", features)
	}
}

func (m *mixed) checkBrokerConfigs() {
	admin := m.Admin()
	for value, valid := range map[string]bool{"soon": false, "86400000": true} {
		resp, err := admin.AlterBrokerConfigs(m.ctx, []kadm.AlterConfig{{Name: "log.retention.ms", Value: &value}})
		m.check(err)
		replaced, err := admin.AlterBrokerConfigsState(m.ctx, []kadm.AlterConfig{{Name: "log.retention.ms", Value: &value}}, m.ottla.ID)
		m.check(err)
		if (resp[0].Err == nil) != valid || (replaced[0].Err == nil) != valid {
			m.t.Errorf("log.retention.ms=%s: %v, %v", value, resp[0].Err, replaced[0].Err)
		}
	}
}

func (m *mixed) checkProducerIDs() {
	blocks := map[int64]bool{}
	for range 100 {
		resp := answerOf[*kmsg.InitProducerIDResponse](m.ottla, kmsg.NewPtrInitProducerIDRequest())
		m.check(kerr.ErrorForCode(resp.ErrorCode))
		blocks[resp.ProducerID/1000] = true
	}
	if len(blocks) != 1 {
		m.t.Errorf("100 producer ids are of %d blocks", len(blocks))
	}
}

func (m *mixed) fetchBeyondEnd(topicID [16]byte, want *kerr.Error) error {
	p := kmsg.NewFetchRequestTopicPartition()
	p.FetchOffset = 1 << 40
	req := kmsg.NewPtrFetchRequest()
	req.Topics = []kmsg.FetchRequestTopic{{TopicID: topicID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	resp, err := m.ottla.Request(req)
	if err != nil { // a broker closes its connections when it learns that it was replaced
		resp = answerOf[*kmsg.FetchResponse](m.ottla, req)
	}
	if code := resp.(*kmsg.FetchResponse).Topics[0].Partitions[0].ErrorCode; code != want.Code {
		return fmt.Errorf("error %d, want %w", code, want)
	}
	return nil
}

// trimMetadata leaves the controller only a new snapshot. Kafka's own retention would take a minute.
func (m *mixed) trimMetadata() {
	before := len(m.metadataFiles(m.controller, "*.checkpoint"))
	change := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: "leader.replication.throttled.replicas", Value: new("0:1")}
	for i := range 4500 {
		*change.Value += fmt.Sprint(",", i+1, ":1")
	}
	resp := answerOf[*kmsg.IncrementalAlterConfigsResponse](m.controller, &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t0", Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{change}},
	}})
	m.check(kerr.ErrorForCode(resp.Resources[0].ErrorCode))
	m.Eventually("a snapshot", func() error {
		if len(m.metadataFiles(m.controller, "*.checkpoint")) == before {
			return os.ErrNotExist
		}
		return nil
	})
	m.Kill(m.controller)
	snapshots := m.metadataFiles(m.controller, "*.checkpoint")
	for _, file := range m.metadataFiles(m.controller, "[0l]*") {
		if file != snapshots[len(snapshots)-1] {
			m.check(os.Remove(file))
		}
	}
	m.Start(Kafka, m.controller)
}

func (m *mixed) checkControllerSwaps() {
	for i, kind := range []target.Kind{Ottla, Kafka} {
		m.Kill(m.controller)
		m.Start(kind, m.controller)
		topic := fmt.Sprint("swapped", i)
		m.create(m.ottla, topic, []int32{1, 2})
		m.wantTopic(m.ottla, topic)
		m.check(m.Client().ProduceSync(m.ctx, &kgo.Record{Topic: topic}).FirstErr())
	}
	m.wantNoError(m.controller)
}

// Ottla takes the folder of a killed Kafka broker, works beside another one, and gives it back.
func TestBrokerBesideKafka(t *testing.T) {
	quorums := []Options{{Version: Kafka39}, {Version: Kafka44, Dynamic: true}}
	for _, o := range target.Less(quorums, quorums[:1]) { // TestTrip has brokers beside 4.4
		t.Run(string(o.Version), func(t *testing.T) {
			o.Brokers, o.LogDirs, o.Secure, o.HTTP = 2, 2, true, true
			o.Set = []string{"auto.leader.rebalance.enable=false", "transaction.partition.verification.enable=false", "metadata.log.max.record.bytes.between.snapshots=3000"}
			m := newMixed(t, o)
			m.java, m.ottla = m.Node(1), m.Node(2)
			m.controller.Set("broker.session.timeout.ms=4000")
			m.java.Set("broker.heartbeat.interval.ms=500")
			m.Start(Kafka, m.Nodes...)
			w := m.newWork()
			w.across(func() {})
			m.create(m.java, "trimmed", []int32{1, 2})
			w.across(func() {
				m.Kill(m.ottla)
				m.deleteUnreplicated("trimmed")
				m.checkWrongLogin()
				m.Start(Ottla, m.ottla)
				m.lead(m.ottla, w.coordinators...)
			})
			w.across(func() { m.lead(m.java, w.coordinators...); m.lead(m.ottla, "work") })
			m.checkPrincipals()
			m.checkLogDirs()
			m.checkHangingTransaction()
			m.checkConsole()
			m.checkDeposedLeader()
			m.wantNoError(m.controller)
			w.across(func() { m.lead(m.ottla, w.coordinators...); m.Stop(m.java) })
			m.wantNoError(m.ottla)
			w.across(func() { m.Stop(m.ottla); m.Start(Kafka, m.ottla) })
			w.read(0)
		})
	}
}

func (m *mixed) wantRefusal(n *Node, reason string) {
	m.t.Helper()
	n.Spawn(Ottla)
	if err := n.AwaitStart(); err == nil || !strings.Contains(err.Error(), reason) {
		m.t.Fatalf("the start ended with %v, want %q", err, reason)
	}
}

func TestOldMetadataVersionIsRefused(t *testing.T) {
	m := newMixed(t, Options{Version: Kafka39, Set: []string{"inter.broker.protocol.version=3.4"}})
	m.Start(Kafka, m.controller)
	m.Eventually("a metadata.version", func() error {
		if finalizedAt(m.controller) == nil {
			return errors.New("none is finalized")
		}
		return nil
	})
	n := m.AddBroker()
	n.Set("ottla.cluster.id=" + m.ID)
	m.wantRefusal(n, "kafka-features upgrade")
}

func finalizedAt(n *Node) []kmsg.ApiVersionsResponseFinalizedFeature {
	return answerOf[*kmsg.ApiVersionsResponse](n, &kmsg.ApiVersionsRequest{ClientSoftwareName: "test", ClientSoftwareVersion: "1", NodeID: -1}).FinalizedFeatures
}

func (m *mixed) checkWrongLogin() {
	m.ottla.Set("listener.name.controller.plain.sasl.jaas.config="+jaasEntry("plain.PlainLoginModule", User)+";", "controller.quorum.request.timeout.ms=60000")
	m.wantRefusal(m.ottla, "check this node's login")
	if own, _ := filepath.Glob(filepath.Join(m.ottla.LogDirs[0], ".ottla*")); own != nil {
		m.t.Errorf("the refused start has written %v", own)
	}
	m.secure(m.ottla)
	m.ottla.Set("controller.quorum.request.timeout.ms=")
}

// deleteUnreplicated moves the log start beyond the end of the stopped follower.
func (m *mixed) deleteUnreplicated(topic string) {
	client := m.Client()
	m.check(client.ProduceSync(m.ctx, &kgo.Record{Topic: topic}, &kgo.Record{Topic: topic}).FirstErr())
	deleted, err := kadm.NewClient(client).DeleteRecords(m.ctx, kadm.Offsets{topic: {0: {Topic: topic, At: 2}}})
	m.check(err)
	m.check(deleted.Error())
}

// lead makes one of the brokers 1 and 2 the leader of topics with two partitions.
func (m *mixed) lead(n *Node, topics ...string) {
	m.t.Helper()
	m.AwaitISRs()
	admin := m.Admin()
	for _, topic := range topics {
		replicas := []int32{n.ID, 3 - n.ID}
		moved, err := admin.AlterPartitionAssignments(m.ctx, kadm.AlterPartitionAssignmentsReq{topic: {0: replicas, 1: replicas}})
		m.check(err)
		m.check(moved.Error())
		m.Eventually("the leaders of "+topic, func() error {
			_, err := admin.ElectLeaders(m.ctx, kadm.ElectPreferredReplica, kadm.TopicsSet{topic: {0: {}, 1: {}}})
			if p := m.topicAt(n, topic, false).Partitions; p[0].Leader != n.ID || p[1].Leader != n.ID {
				return fmt.Errorf("%+v", p)
			}
			return err
		})
	}
}

// checkPrincipals shows that Kafka's controller decides by the name and the address of the client.
func (m *mixed) checkPrincipals() {
	granted := answerOf[*kmsg.CreateACLsResponse](m.ottla, &kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{{
		ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: "hers", ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
		Principal: "User:" + User, Host: "127.0.0.1", Operation: kmsg.ACLOperationCreate, PermissionType: kmsg.ACLPermissionTypeAllow,
	}}})
	m.check(kerr.ErrorForCode(granted.Results[0].ErrorCode))
	broker := m.newClient(m.Connect(User)...).Broker(int(m.ottla.ID))
	for topic, want := range map[string]int16{"hers": 0, "other": kerr.TopicAuthorizationFailed.Code} {
		m.Eventually("the decision on "+topic, func() error {
			resp, err := topicOn(topic, []int32{1}).RequestWith(m.ctx, broker)
			if err == nil && resp.Topics[0].ErrorCode != want {
				err = fmt.Errorf("%+v", resp.Topics[0])
			}
			return err
		})
	}
}

// checkLogDirs shows that the controller learns in which log dirs new replicas are.
func (m *mixed) checkLogDirs() {
	m.create(m.ottla, "placed", slices.Repeat([][]int32{{m.ottla.ID}}, 8)...)
	topic := m.topicAt(m.ottla, "placed", false).TopicID
	for _, dir := range m.ottla.LogDirs {
		meta, err := logfile.ReadMetaProperties(vfs.OS{}, dir)
		m.check(err)
		// The end of a PartitionChangeRecord whose only tagged field is a list of one directory.
		change := slices.Concat(topic[:], []byte{1, 8, 17, 2}, meta.DirectoryID[:])
		m.Eventually("a replica in "+dir, func() error {
			log, err := os.ReadFile(m.metadataFiles(m.controller, "*.log")[0])
			if err == nil && !bytes.Contains(log, change) {
				err = errors.New("none is in the metadata log")
			}
			return err
		})
	}
}

// checkHangingTransaction writes a slow transaction, and one that Kafka's coordinator does not know.
func (m *mixed) checkHangingTransaction() {
	slow := m.Client(kgo.TransactionalID("slow"), kgo.TransactionTimeout(limit))
	m.check(slow.BeginTransaction())
	m.check(slow.ProduceSync(m.ctx, &kgo.Record{Topic: "placed"}).FirstErr())

	m.create(m.ottla, "hanging", []int32{m.ottla.ID})
	builder := record.NewBuilder(record.BuilderOptions{Transactional: true, Producer: &record.ProducerInfo{ID: 424242}})
	builder.Append(time.Now().UnixMilli(), nil, nil)
	batch, err := builder.Build()
	m.check(err)
	req := &kmsg.ProduceRequest{TransactionID: new("unknown"), Acks: -1, TimeoutMillis: 60_000, Topics: []kmsg.ProduceRequestTopic{
		{Topic: "hanging", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}},
	}}
	resp, err := req.RequestWith(m.ctx, m.Client(kgo.MaxVersions(kversion.V3_6_0())).Broker(int(m.ottla.ID)))
	m.check(err)
	m.check(kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode))

	const report = "a hanging transaction blocks"
	m.Eventually("the report", func() error {
		if !strings.Contains(m.ottla.Log(), report) {
			return errors.New("it is not in the log")
		}
		return nil
	})
	stable, err := m.Admin().ListCommittedOffsets(m.ctx, "hanging")
	m.check(err)
	if stable["hanging"][0].Offset != 0 || strings.Count(m.ottla.Log(), report) != 1 || !strings.Contains(m.ottla.Log(), "producer_id=424242") {
		m.t.Errorf("only the hanging transaction must be reported, and stay open: %+v", stable)
	}
	m.check(slow.EndTransaction(m.ctx, kgo.TryCommit))
}

// checkConsole shows that Kafka's broker is never asked with the node's rights for a user, but is
// for the schema registry.
func (m *mixed) checkConsole() {
	jar, err := cookiejar.New(nil)
	m.check(err)
	browser := http.Client{Jar: jar, Timeout: limit}
	defer browser.CloseIdleConnections()
	want := func(text, method, target, contentType, body string) {
		req, err := http.NewRequestWithContext(m.ctx, method, target, strings.NewReader(body))
		m.check(err)
		req.Header.Set("Content-Type", contentType)
		resp, err := browser.Do(req)
		m.check(err)
		defer resp.Body.Close()
		if page, err := io.ReadAll(resp.Body); err != nil || !strings.Contains(string(page), text) {
			m.t.Errorf("%s lacks %q: %v\n%s", resp.Request.URL.Path, text, err, page)
		}
	}
	password := securitytest.Password(SuperUser)
	login := url.Values{"user": {SuperUser}, "secret": {password}, "next": {"/console/groups"}}
	want("of the brokers [1] are missing here", http.MethodPost, m.ottla.HTTP+"/console/login", "application/x-www-form-urlencoded", login.Encode())
	want("cannot be asked in the name of User:"+SuperUser, http.MethodGet, m.ottla.HTTP+"/console/broker?name=1", "", "")

	schemas := topicOn("_schemas", []int32{m.java.ID})
	schemas.Topics[0].Configs = []kmsg.CreateTopicsRequestTopicConfig{{Name: "cleanup.policy", Value: new("compact")}}
	m.check(kerr.ErrorForCode(answerOf[*kmsg.CreateTopicsResponse](m.ottla, schemas).Topics[0].ErrorCode))
	registry := strings.Replace(m.ottla.HTTP, "//", "//"+url.UserPassword(SuperUser, password).String()+"@", 1)
	want(`"id":1`, http.MethodPost, registry+"/subjects/s/versions", "application/json", `{"schema":"\"int\""}`)
}

// checkDeposedLeader shows that a leader that cannot know of its successor resets no consumer.
func (m *mixed) checkDeposedLeader() {
	work := m.topicAt(m.ottla, "work", false).TopicID
	m.Eventually("OFFSET_OUT_OF_RANGE", func() error { return m.fetchBeyondEnd(work, kerr.OffsetOutOfRange) })
	m.ottla.Pause()
	m.Eventually("a new leader", func() error {
		if p := m.topicAt(m.java, "work", false).Partitions[0]; p.Leader != m.java.ID {
			return fmt.Errorf("%+v", p)
		}
		return nil
	})
	m.controller.Pause()
	m.ottla.Resume()
	m.check(m.fetchBeyondEnd(work, kerr.NotLeaderForPartition))
	m.controller.Resume()
}

// The broker knows only a follower of the quorum, which names the leader before and after a failover.
func TestBrokerFindsKafkasLeader(t *testing.T) {
	m := newMixed(t, Options{Version: Kafka39, Controllers: 3})
	m.Start(Kafka, m.Controllers...)
	active, n := m.ActiveController(), m.AddBroker()
	follower := m.Controllers[slices.IndexFunc(m.Controllers, func(c *Node) bool { return c != active })]
	n.Set("controller.quorum.voters=", "controller.quorum.bootstrap.servers="+follower.Controller)
	m.Start(Ottla, n)
	m.Kill(active)
	m.create(n, "after", []int32{n.ID})
	m.wantTopic(n, "after")
}
