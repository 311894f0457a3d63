package operations

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client/sites"
	"ottla/internal/xsync"
)

// consumerGroup has the member of the incident's client.
const consumerGroup = "shop.incident"

// consumer is a running member. It commits nothing: only its membership shows that a site is in use.
type consumer struct {
	site   *site
	client *kgo.Client
	kill   context.CancelFunc
}

// keepConsumer lets the consumer run where the client writes. taken are the topics that have just got its records.
func (in *incident) keepConsumer(taken []string) {
	if in.consumer != nil && (in.consumer.site != in.site || len(taken) == 0) {
		in.stopConsumer()
	}
	if !in.consumes || in.consumer != nil || len(taken) == 0 {
		return
	}
	in.journal.command("# a consumer joins on %s", in.site.bootstrap())
	ctx, kill := context.WithCancel(context.Background())
	joined := make(chan struct{}, 1)
	cl := in.site.connect(admin, kgo.WithContext(ctx), kgo.ClientID(modelClient), kgo.ConsumerGroup(consumerGroup), kgo.ConsumeTopics(taken...),
		kgo.DisableAutoCommit(), kgo.OnPartitionsAssigned(func(context.Context, *kgo.Client, map[string][]int32) { xsync.Signal(joined) }))
	in.consumer = &consumer{in.site, cl, kill}
	select {
	case <-joined:
	case <-time.After(3 * patience): // the group waits for a member that has died
		fail(stuck, "", "the consumer gets no partitions")
	}
}

// stopConsumer leaves a dead member behind if the site has stopped.
func (in *incident) stopConsumer() {
	c := in.consumer
	if c == nil {
		return
	}
	if !c.site.runs() {
		c.kill()
	}
	c.client.Close()
	c.kill()
	in.consumer = nil
}

// checkConsumers demands that the status of a site names the group exactly where its member runs.
func (in *incident) checkConsumers(asked *site, status *sites.Advised) {
	seen := status.Sites()
	if seen == nil || seen.AgeSeconds > turnTime.Seconds() {
		return
	}
	for i, s := range []*site{asked, in.otherThan(asked)} {
		use := seen.Here
		if i > 0 {
			use = seen.Source
		}
		runs, named := in.consumer != nil && in.consumer.site == s, slices.Contains(use.Consumers, consumerGroup)
		if named != runs && use.Unknown == "" {
			fail(misled, "", "the consumer runs on %s: %t, and the status says %t", s.bootstrap(), runs, named)
		}
	}
}
