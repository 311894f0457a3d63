package client

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/acl"
	"ottla/internal/topicrule"
)

// Proposal is what a user is about to do. Each part is optional.
type Proposal struct {
	// Topics and Groups have the changes of their configs.
	Topics, Groups map[string]ConfigChange
	// Defaults changes the configs of Broker, or of all brokers if that is empty.
	Defaults ConfigChange
	Broker   string

	// CreatedTopics have 0 partitions for the default.
	CreatedTopics []topicrule.Topic
	// DeletedTopics go with all their records.
	DeletedTopics []string
	Trimmed       []TrimmedPartition
	// Partitions and Replicas have the new numbers of topics that get more partitions, or fewer replicas.
	Partitions, Replicas map[string]int

	// Written are records that arrive with timestamps of their own.
	Written *Written
	// Copied has, by their source, the topic of the same cluster to which records are copied.
	Copied map[string]string

	DeletedGroups []string
	// DeletedOffsets has the partitions by group.
	DeletedOffsets map[string]kadm.TopicsSet

	CreatedACLs, DeletedACLs []acl.Binding
}

// Warnings tells which records a proposal puts at risk.
//
// It works with any Kafka and changes nothing. It never fails: a Warning says what it could not find out.
func (p Proposal) Warnings(ctx context.Context, cl *kgo.Client) Warnings {
	warnings, _ := p.Estimate(ctx, cl, nil)
	return warnings
}

// Estimate is Warnings, with the deletions on which they build. A proposal that changes the configs
// of Topics needs delaystart.PauseWarnings as pauses.
func (p Proposal) Estimate(ctx context.Context, cl *kgo.Client, pauses func(context.Context, *kgo.Client, Proposal) Warnings) (Warnings, Deletions) {
	ctx, cancel := estimateContext(ctx)
	defer cancel()
	p.Trimmed = withoutRefused(ctx, cl, p.Trimmed)
	readTopics := sync.OnceValues(func() (topicrule.State, error) { return readTopicStates(ctx, cl) })
	delays, unknown := p.affectedDelays(ctx, cl, readTopics)
	p.Copied = p.withRedirected(delays)
	others := slices.Concat(
		p.trimWarnings(delays),
		p.delayWarnings(delays),
		unknown,
		p.confirmationWarnings(),
		p.replicaWarnings(),
		p.durabilityWarnings(ctx, cl),
		p.exposureWarnings(ctx, cl),
		p.partitionWarnings(ctx, cl),
		p.ruleWarnings(ctx, cl, readTopics),
		p.letterWarnings(ctx, cl, readTopics),
		p.groupWarnings(ctx, cl),
	)
	if pauses != nil {
		others = append(others, pauses(ctx, cl, p)...)
	}
	deletions := p.deletions(ctx, cl) // last, because it waits for partitions without a leader
	return append(deletions.warnings(), others...), deletions
}

// estimateContext takes at most half of the time that ctx has left, so that the change can follow.
func estimateContext(ctx context.Context) (context.Context, context.CancelFunc) {
	timeout := 10 * time.Second
	if deadline, ok := ctx.Deadline(); ok {
		timeout = min(timeout, time.Until(deadline)/2)
	}
	return context.WithTimeout(ctx, timeout)
}
