package monitoring

import (
	"context"
	"slices"
	"sync"
	"time"

	"ottla/internal/activity"
	"ottla/internal/controller"
	"ottla/internal/diagnosis"
	"ottla/internal/facts"
	"ottla/internal/recordschema"
	"ottla/internal/service"
)

// kindLeaderFacts asks a broker for the facts about groups that their coordinator lacks.
const kindLeaderFacts service.Kind = 40

// LeaderQuery selects those facts.
type LeaderQuery struct {
	// Topics is true for a topic whose clients and partitions are wanted, and false if only its events are.
	Topics      map[string]bool
	ShareGroups []string
}

// LeaderFacts answers a LeaderQuery.
type LeaderFacts struct {
	facts.Report
	KeyOrders map[string][]facts.KeyOrder
}

// ServeLeaderFacts answers the queries of all brokers. keyOrders is share.Manager.KeyOrders.
func (h Logs) ServeLeaderFacts(keyOrders func(groups []string) map[string][]facts.KeyOrder) {
	service.Serve(h.Router, kindLeaderFacts, func(_ context.Context, req *service.JSON[LeaderQuery]) (recordschema.Value, error) {
		known := LeaderFacts{h.topicFacts(req.Value.Topics), keyOrders(req.Value.ShareGroups)}
		known.Denials = slices.DeleteFunc(h.Activity.Denials(), func(e facts.Event) bool { return h.Now().Sub(e.Time) > time.Hour })
		known.Groups = map[string]facts.Group{}
		for _, id := range req.Value.ShareGroups {
			known.Groups[id] = facts.Group{Events: h.eventsOf(activity.Group(id), facts.LocksExpired, facts.RecordsDropped)}
		}
		return &service.JSON[LeaderFacts]{Value: known}, nil
	})
}

func (h Logs) eventsOf(of activity.Resource, kinds ...facts.Kind) []facts.Event {
	return slices.DeleteFunc(h.Activity.Events(of), func(e facts.Event) bool { return !slices.Contains(kinds, e.Kind) })
}

// topicFacts leaves out what no diagnosis of a group needs, because each scrape asks for it.
func (h Logs) topicFacts(topics map[string]bool) facts.Report {
	report := facts.Report{Topics: map[string]facts.Topic{}}
	for name, detailed := range topics {
		if detailed {
			report.Topics[name] = facts.Topic{Events: h.eventsOf(activity.Topic(name), facts.TopicAutoCreated, facts.PartitionsAdded), Partitions: h.ledPartitions(name)}
		}
	}
	h.Activity.AddTopicClients(&report)
	for name := range topics {
		t, kind := report.Topics[name], facts.OffsetsSkipped
		if h.Image().TopicByName(name) == nil {
			kind = facts.TopicDeleted
		}
		t.Readers = slices.DeleteFunc(t.Readers, func(c facts.TopicClient) bool { return diagnosis.IsTool(c.Client) })
		if t.Events = append(t.Events, h.eventsOf(activity.Topic(name), kind)...); topics[name] || len(t.Events) > 0 {
			report.Topics[name] = t
		}
	}
	return report
}

func (h Logs) ledPartitions(topic string) (led []facts.Partition) {
	t := h.Image().TopicByName(topic)
	if t == nil {
		return nil
	}
	for state := range t.Partitions() {
		if p, err := h.Replicas.Partition(topic, state.ID); err == nil && state.Leader == h.NodeID {
			described := p.Facts(h.Now())
			described.Retention, described.Compaction = nil, nil
			led = append(led, described)
		}
	}
	return led
}

// LeaderFacts implements Node.LeaderFacts. It leaves out the brokers that do not answer in time.
func (h Logs) LeaderFacts(q LeaderQuery) LeaderFacts {
	ctx, cancel := context.WithTimeout(context.Background(), leaderTimeout)
	defer cancel()
	brokers := slices.Collect(h.Image().Brokers())
	answers := make([]service.JSON[LeaderFacts], len(brokers))
	var asking sync.WaitGroup
	for i, b := range brokers {
		if b.ID == h.NodeID || !b.Fenced && controller.TakesServiceRequests(b) {
			call := service.Call{Kind: kindLeaderFacts, Request: &service.JSON[LeaderQuery]{Value: q}, Response: &answers[i]}
			asking.Go(func() { _ = h.CallBroker(ctx, b.ID, call) }) // a rule without its facts says nothing
		}
	}
	asking.Wait()
	all := LeaderFacts{KeyOrders: map[string][]facts.KeyOrder{}}
	for i := range answers {
		all.Merge(&answers[i].Value.Report)
		for id, orders := range answers[i].Value.KeyOrders {
			all.KeyOrders[id] = append(all.KeyOrders[id], orders...)
		}
	}
	return all
}
