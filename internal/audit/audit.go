// Package audit reports the decisions of the authorizer to the node's log and to
// ottla.audit.topic.
//
// Start reading at Log. topic.go writes the topic.
package audit

import (
	"context"
	"log/slog"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"ottla/internal/acl"
	"ottla/internal/logging"
)

// Options are what a Log needs.
type Options struct {
	NodeID int32
	// Topic is ottla.audit.topic; empty for none.
	Topic string
	// CreateTopic creates the topic if it is missing, and reports whether it exists.
	CreateTopic func(context.Context) bool
	Now         func() time.Time
	Log         *slog.Logger
}

// Log reports the decisions of the authorizer.
//
//  1. The log gets denials at INFO and grants at DEBUG, as kafka.authorizer.logger.
//  2. ottla.audit.topic gets every granted change. Of other equal decisions it gets
//     one per minute: a producer asks for the same right with each request.
//  3. A request never waits for the topic. If the queue is full, the event is
//     dropped and counted.
type Log struct {
	o               Options
	events          chan Event // nil without a topic
	denied, dropped atomic.Int64
	hasID           bool // the client of Run has its producer id

	mu     sync.Mutex
	recent map[acl.Decision]bool
}

// Event is the JSON value of a record. Its key is the principal.
type Event struct {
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
	// maxEvents bounds the queue and the decisions of one minute.
	maxEvents = 10_000
	// maxName bounds the bytes of a resource's name, which a client chooses.
	maxName = 512
	// auditedChanges are the operations that are recorded each time.
	auditedChanges = 1<<acl.Create | 1<<acl.Delete | 1<<acl.Alter | 1<<acl.AlterConfigs | 1<<acl.CreateTokens
)

// New returns a log. With a topic, Run must be called.
func New(o Options) *Log {
	a := &Log{o: o}
	if o.Topic != "" {
		a.events, a.recent = make(chan Event, maxEvents), map[acl.Decision]bool{}
	}
	return a
}

// Record takes a decision. It does not block.
func (a *Log) Record(d acl.Decision) {
	level, text := slog.LevelDebug, "access allowed"
	if !d.Allowed {
		level, text = slog.LevelInfo, "access denied"
		a.denied.Add(1)
	}
	d.Name = d.Name[:min(len(d.Name), maxName)]
	if a.o.Log.Enabled(context.Background(), level) {
		resource := d.Type.String() + ":" + d.Name
		ctx := logging.CausedBy(d.Principal+" "+d.Host.String(), d.Operation.String()+" "+resource)
		a.o.Log.Log(ctx, level, text, "logger", "kafka.authorizer.logger", "principal", d.Principal, "host", d.Host.String(),
			"request", d.Request, "operation", d.Operation.String(), "resource", resource, "rule", ruleOf(d.Verdict))
	}
	change := d.Allowed && auditedChanges&(1<<d.Operation) != 0
	if a.events == nil || d.Principal == acl.Internal || !change && a.repeats(d) {
		return
	}
	select {
	case a.events <- Event{
		Time: a.o.Now().UTC(), Allowed: d.Allowed, Principal: d.Principal, Host: d.Host, Request: d.Request,
		Operation: d.Operation.String(), ResourceType: d.Type.String(), Resource: strings.Clone(d.Name), Rule: ruleOf(d.Verdict),
	}:
	default:
		a.dropped.Add(1)
	}
}

// Counts returns the denials, and the events that did not reach the topic.
func (a *Log) Counts() (denied, dropped int64) { return a.denied.Load(), a.dropped.Load() }

func ruleOf(v acl.Verdict) string {
	if v.ACL == nil {
		return v.Rule
	}
	return v.Rule + "(" + v.ACL.String() + ")"
}

// repeats reports whether the decision was recorded in this minute.
func (a *Log) repeats(d acl.Decision) bool {
	d.ACL = nil // it changes with every change of any ACL
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.recent[d] {
		return true
	}
	if len(a.recent) < maxEvents {
		d.Name = strings.Clone(d.Name)
		a.recent[d] = true
	}
	return false
}

func (a *Log) nextMinute() {
	a.mu.Lock()
	defer a.mu.Unlock()
	clear(a.recent)
}
