package cli

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/client"
	"ottla/internal/xsync"
)

// proposalOf describes a change of configs for client.EstimateDeletion.
func proposalOf(kind kmsg.ConfigResourceType, names []string, change client.ConfigChange) client.Proposal {
	p := client.Proposal{Topics: map[string]client.ConfigChange{}}
	for _, name := range names {
		switch kind {
		case kmsg.ConfigResourceTypeTopic:
			p.Topics[name] = change
		case kmsg.ConfigResourceTypeBroker:
			p.Broker, p.Defaults = name, change
		}
	}
	return p
}

// withoutRefused leaves the deletions of the changes that the cluster has accepted.
func withoutRefused(all client.Deletions, altered []client.AlteredResource) client.Deletions {
	refused := map[string]bool{}
	for _, r := range altered {
		if r.Error != nil {
			refused[r.Name] = true
		}
	}
	return slices.DeleteFunc(all, func(d client.Deletion) bool { return refused[d.Topic] || len(refused) == len(altered) })
}

// watchRetention warns if a topic will not keep what is written to it: once while a long run
// goes on, and with the total when finish is called.
func (l *link) watchRetention(ctx context.Context, cl *kgo.Client, written *client.Written, remedy string) (finish func()) {
	const interval = 10 * time.Second
	estimate := func(ctx context.Context) []string {
		ctx, cancel := context.WithTimeout(ctx, l.timeout)
		defer cancel()
		return client.EstimateDeletion(ctx, cl, client.Proposal{Written: written}).Lines()
	}
	running, stop := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() {
		for {
			if !xsync.Sleep(running, interval) {
				return
			}
			if lines := estimate(running); len(lines) > 0 && running.Err() == nil {
				l.app.Notef("ottla: so far, %s; %s", lines[0], remedy)
				return
			}
		}
	})
	return func() {
		stop()
		watcher.Wait()
		for _, line := range estimate(context.WithoutCancel(ctx)) { // Ctrl-C is the normal end of some runs
			l.app.Notef("ottla: %s; %s", line, remedy)
		}
	}
}
