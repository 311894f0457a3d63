package cli

import (
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/client"
	"ottla/internal/client/delaystart"
	"ottla/internal/xsync"
)

// proposalOf describes a change of configs.
func proposalOf(kind kmsg.ConfigResourceType, names []string, change client.ConfigChange) client.Proposal {
	p := client.Proposal{Topics: map[string]client.ConfigChange{}, Groups: map[string]client.ConfigChange{}}
	for _, name := range names {
		switch kind {
		case kmsg.ConfigResourceTypeTopic:
			p.Topics[name] = change
		case kmsg.ConfigResourceTypeGroupConfig:
			p.Groups[name] = change
		case kmsg.ConfigResourceTypeBroker:
			p.Broker, p.Defaults = name, change
		}
	}
	return p
}

// warnOfConfigs warns of a change to those resources for which the cluster would accept it.
func (a *App) warnOfConfigs(ctx context.Context, cl *kgo.Client, kind kmsg.ConfigResourceType, names []string, change client.ConfigChange) (client.Deletions, error) {
	change.DryRun = true
	validated, err := client.AlterConfigs(ctx, cl, kind, names, change)
	if err != nil {
		return nil, err
	}
	var accepted []string
	for _, r := range validated {
		if r.Error == nil {
			accepted = append(accepted, r.Name)
		}
	}
	warnings, deletions := proposalOf(kind, accepted, change).Estimate(ctx, cl, delaystart.PauseWarnings)
	a.Warn(warnings)
	return deletions, nil
}

// watchRetention warns if a topic will not keep what is written to it: once while a long run
// goes on, and with the total when finish is called.
func (l *link) watchRetention(ctx context.Context, cl *kgo.Client, written *client.Written, remedy string) (finish func()) {
	const interval = 10 * time.Second
	estimate := func(ctx context.Context, prefix string) client.Warnings {
		ctx, cancel := context.WithTimeout(ctx, l.timeout)
		defer cancel()
		warnings := client.Proposal{Written: written}.Warnings(ctx, cl)
		for i, w := range warnings {
			warnings[i] = w.Saying("%s%s; %s", prefix, w.Message, remedy)
		}
		return warnings
	}
	running, stop := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() {
		for {
			if !xsync.Sleep(running, interval) {
				return
			}
			if warnings := estimate(running, "so far, "); len(warnings) > 0 && running.Err() == nil {
				l.app.Warn(warnings)
				return
			}
		}
	})
	return func() {
		stop()
		watcher.Wait()
		l.app.Warn(estimate(context.WithoutCancel(ctx), "")) // Ctrl-C is the normal end of some runs
	}
}
