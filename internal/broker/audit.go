package broker

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
)

// audit reports the decisions of the authorizer.
//
//  1. The log gets denials at INFO and grants at DEBUG, as kafka.authorizer.logger.
//  2. ottla.audit.topic gets every granted change. Of other equal decisions it gets
//     one per minute: a producer asks for the same right with each request.
//  3. A request never waits for the topic. If the queue is full, the event is
//     dropped and counted.
type audit struct {
	env             *Env
	events          chan auditEvent // nil without a topic
	denied, dropped atomic.Int64

	mu     sync.Mutex
	recent map[acl.Decision]bool
}

// auditEvent is the JSON value of a record. Its key is the principal.
type auditEvent struct {
	Time         time.Time  `json:"time"`
	Node         int32      `json:"node"`
	Allowed      bool       `json:"allowed"`
	Principal    string     `json:"principal"`
	Host         netip.Addr `json:"host"`
	Request      string     `json:"request"`
	Operation    string     `json:"operation"`
	ResourceType string     `json:"resourceType"`
	Resource     string     `json:"resource"`
	Rule         string     `json:"rule"`
}

const (
	// maxAuditEvents bounds the queue and the decisions of one minute.
	maxAuditEvents = 10_000
	// maxAuditName bounds the bytes of a resource's name, which a client chooses.
	maxAuditName = 512
	// auditedChanges are the operations that are recorded each time.
	auditedChanges = 1<<acl.Create | 1<<acl.Delete | 1<<acl.Alter | 1<<acl.AlterConfigs | 1<<acl.CreateTokens
)

func (a *audit) open(n *Node) {
	a.env = &n.env
	if n.static.Security.AuditTopic != "" && n.static.BrokerRole {
		a.events, a.recent = make(chan auditEvent, maxAuditEvents), map[acl.Decision]bool{}
	}
}

func (a *audit) record(d acl.Decision) {
	level, text := slog.LevelDebug, "access allowed"
	if !d.Allowed {
		level, text = slog.LevelInfo, "access denied"
		a.denied.Add(1)
	}
	d.Name = d.Name[:min(len(d.Name), maxAuditName)]
	if ctx := context.Background(); a.env.Log.Enabled(ctx, level) {
		a.env.Log.Log(ctx, level, text, "logger", "kafka.authorizer.logger", "principal", d.Principal, "host", d.Host.String(),
			"request", d.Request, "operation", d.Operation.String(), "resource", d.Type.String()+":"+d.Name, "rule", ruleOf(d.Verdict))
	}
	change := d.Allowed && auditedChanges&(1<<d.Operation) != 0
	if a.events == nil || d.Principal == acl.Internal || !change && a.repeats(d) {
		return
	}
	select {
	case a.events <- auditEvent{
		Time: a.env.Now().UTC(), Allowed: d.Allowed, Principal: d.Principal, Host: d.Host, Request: d.Request,
		Operation: d.Operation.String(), ResourceType: d.Type.String(), Resource: strings.Clone(d.Name), Rule: ruleOf(d.Verdict),
	}:
	default:
		a.dropped.Add(1)
	}
}

func (a *audit) counts() (denied, dropped int64) { return a.denied.Load(), a.dropped.Load() }

func ruleOf(v acl.Verdict) string {
	if v.ACL == nil {
		return v.Rule
	}
	return v.Rule + "(" + v.ACL.String() + ")"
}

// repeats reports whether the decision was recorded in this minute.
func (a *audit) repeats(d acl.Decision) bool {
	d.ACL = nil // it changes with every change of any ACL
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.recent[d] {
		return true
	}
	if len(a.recent) < maxAuditEvents {
		d.Name = strings.Clone(d.Name)
		a.recent[d] = true
	}
	return false
}

func (a *audit) nextMinute() {
	a.mu.Lock()
	defer a.mu.Unlock()
	clear(a.recent)
}

// writeAudit produces the events until ctx ends, and then for one more second.
func (n *Node) writeAudit(ctx context.Context) {
	client, err := kgo.NewClient(
		kgo.SeedBrokers(n.Seed()), kgo.Dialer(n.DialAs(acl.Internal, netip.IPv6Loopback())), kgo.ClientID("ottla-audit"), kgo.AlwaysRetryEOF(),
		kgo.DefaultProduceTopic(n.static.Security.AuditTopic), kgo.UnknownTopicRetries(-1), kgo.MaxBufferedRecords(maxAuditEvents), kgo.DisableClientMetrics(),
	)
	if err != nil {
		n.env.Log.Error("ottla.audit.topic is not written", "error", err)
		return
	}
	defer client.Close()
	minute := time.NewTicker(time.Minute)
	defer minute.Stop()
	n.awaitAuditTopic(ctx)
	for ctx.Err() == nil {
		select {
		case e := <-n.audit.events:
			n.produceAudit(client, e)
		case <-minute.C:
			n.audit.nextMinute()
			n.createAuditTopic(ctx)
		case <-ctx.Done():
		}
	}
	for range len(n.audit.events) {
		n.produceAudit(client, <-n.audit.events)
	}
	last, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if client.Flush(last) != nil {
		n.env.Log.Warn("the last events did not reach ottla.audit.topic", "events", client.BufferedProduceRecords())
	}
}

func (n *Node) produceAudit(client *kgo.Client, e auditEvent) {
	e.Node = n.static.NodeID
	value, _ := json.Marshal(e) // its types cannot fail
	client.TryProduce(context.Background(), &kgo.Record{Key: []byte(e.Principal), Value: value, Timestamp: e.Time}, func(_ *kgo.Record, err error) {
		if err != nil {
			n.audit.dropped.Add(1)
		}
	})
}

// awaitAuditTopic returns when the topic exists or ctx ends. A new cluster cannot
// create it before enough brokers are unfenced. The events wait in their queue.
func (n *Node) awaitAuditTopic(ctx context.Context) {
	for pause := 100 * time.Millisecond; !n.createAuditTopic(ctx); pause = min(2*pause, 10*time.Second) {
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return
		}
	}
}

// createAuditTopic creates a missing topic with the cluster's defaults. It reports
// whether the node knows the topic.
func (n *Node) createAuditTopic(ctx context.Context) bool {
	name := n.static.Security.AuditTopic
	if n.controller.Image().TopicByName(name) == nil {
		req := kmsg.NewPtrCreateTopicsRequest()
		req.Version, req.Topics = 7, []kmsg.CreateTopicsRequestTopic{{Topic: name, NumPartitions: -1, ReplicationFactor: -1}}
		n.handler.CreateTopics(ctx, req)
	}
	return n.controller.Image().TopicByName(name) != nil
}
