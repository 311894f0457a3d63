package client

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/diagnosis"
	"ottla/internal/facts"
)

// Clients are the clients of a cluster, the busiest first. The events are their denials.
type Clients struct {
	Clients []facts.ClientLoad `json:"clients"`
	Diagnosed
}

// ErrNoClientList means that no broker knows the request of ListClients.
var ErrNoClientList = errors.New("this cluster does not list its clients: Apache Kafka cannot")

// ListClients lists all clients if the caller may describe the cluster, and else those of the caller's user.
func ListClients(ctx context.Context, cl *kgo.Client) (Clients, error) {
	report, err := AskFacts(ctx, cl, facts.Query{Clients: true, Denials: true})
	if report == nil {
		return Clients{}, cmp.Or(err, ErrNoClientList)
	}
	all := Clients{List(report.Clients), diagnosedFrom(report)}
	all.Result = diagnosis.OfClients(report)
	all.Events = slices.DeleteFunc(report.Denials, func(e facts.Event) bool {
		return diagnosis.IsTool(e.Client) && e.Request == "DescribeConfigs" // each look at a topic tries that
	})
	return all, nil
}

// CountConnected counts the applications that are connected as a user, as far as the caller can see them.
func CountConnected(ctx context.Context, cl *kgo.Client, user string) (n int) {
	all, _ := ListClients(ctx, cl) // Kafka cannot tell, and that must not stop a change
	for _, c := range all.Clients {
		if c.User == "User:"+user && c.Connections > 0 && !diagnosis.IsTool(c.Client) {
			n++
		}
	}
	return n
}

// withoutOnlookers drops the commands and consoles that have only glanced at a topic, as a diagnosis itself does.
func withoutOnlookers(readers []facts.TopicClient) []facts.TopicClient {
	return slices.DeleteFunc(slices.Clone(readers), func(c facts.TopicClient) bool { return diagnosis.IsTool(c.Client) })
}

// ReadersWithoutOffsets finds the groups whose members read a topic in which they have committed nothing.
// complete is false if it could not ask all groups.
func (s *Summary) ReadersWithoutOffsets(ctx context.Context, cl *kgo.Client, topic string) (readers map[string]bool, complete bool) {
	var names []string
	for name, g := range s.Groups {
		if _, committed := g.TopicLags[topic]; !committed && g.mayCommit() {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return nil, true
	}
	slices.Sort(names)
	groups, err := DescribeGroups(ctx, cl, names)
	readers = map[string]bool{}
	for _, g := range groups {
		readers[g.Name] = slices.ContainsFunc(g.Members, func(m GroupMember) bool {
			return slices.Contains(m.Subscription, topic) || slices.ContainsFunc(m.Assignment, func(t TopicPartitions) bool { return t.Topic == topic })
		})
	}
	return readers, err == nil
}
