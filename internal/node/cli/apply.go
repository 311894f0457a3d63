package cli

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/sr"

	"ottla/internal/cli"
	"ottla/internal/config"
	"ottla/internal/manifest"
	"ottla/internal/node"
)

const (
	// applyTimeout limits one attempt. The next one continues where it ended.
	applyTimeout = time.Minute
	// applyPatience is how long serve tries: a topic may need brokers that start later.
	applyPatience = 15 * time.Minute
)

// startManifest is the file of --apply.
type startManifest struct {
	file     string
	manifest *manifest.Manifest // nil without a file
}

func (s *startManifest) addFlag(flags *pflag.FlagSet) {
	flags.StringVar(&s.file, "apply", "", "YAML `file` of 'ottla apply' to apply at each start; deletes nothing (default: $"+config.ApplyVariable+")")
}

// read comes before the start, so that a mistake in the file changes nothing.
func (s *startManifest) read(streams cli.Streams) (err error) {
	if s.file = cmp.Or(s.file, streams.Getenv(config.ApplyVariable)); s.file != "" {
		s.manifest, err = streams.ReadManifest(s.file)
	}
	return err
}

// applyOnce acts as the node itself, which has all rights. A pure controller leaves it to the brokers.
func (s *startManifest) applyOnce(ctx context.Context, n node.Node, log *slog.Logger) error {
	if s.manifest == nil || !n.Config().BrokerRole {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, applyTimeout)
	defer cancel()
	cluster := n.OwnCluster()
	cl, err := cluster.Connect(ctx)
	if err != nil {
		return err
	}
	defer cl.Close()
	plan, err := manifest.NewPlan(ctx, s.manifest, manifest.Options{
		Client: cl, Timeout: applyTimeout / 4, Unattended: true,
		Registry: func() (*sr.Client, error) { return cluster.Registry, nil },
		HasPassword: func(_ context.Context, user, mechanism, password string) (bool, error) {
			return n.Security().HasPassword(user, mechanism, password), nil
		},
	})
	if err == nil {
		err = plan.Execute(ctx)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", s.file, err)
	}
	for _, warning := range plan.Warnings {
		log.Warn("a part of the file was not applied", "file", s.file, "reason", warning)
	}
	log.Info("applied the file", "file", s.file, "changes", len(plan.Changes))
	return nil
}

// apply returns after the first attempt, and makes further ones in the background until ctx ends.
// A failure never stops a node that may have partitions to serve.
func (s *startManifest) apply(ctx context.Context, n node.Node, log *slog.Logger) {
	err := s.applyOnce(ctx, n, log)
	go func() {
		for pause, waited := time.Second/4, time.Duration(0); err != nil && ctx.Err() == nil; pause = min(2*pause, applyTimeout/2) {
			if waited += pause; waited > applyPatience {
				log.Error("the file was not applied: remove the cause, and run 'ottla apply'", "error", err)
				return
			}
			log.Warn("the file is not applied yet", "error", err, "retry", pause)
			select {
			case <-ctx.Done():
			case <-time.After(pause):
				err = s.applyOnce(ctx, n, log)
			}
		}
	}()
}
