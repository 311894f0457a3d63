package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/sr"

	"ottla/internal/cli"
	"ottla/internal/config"
	"ottla/internal/health"
	"ottla/internal/manifest"
	"ottla/internal/node"
	"ottla/internal/storage/logfile"
	"ottla/internal/words"
)

const (
	// applyTimeout limits one attempt. The next one continues where it ended.
	applyTimeout     = time.Minute
	maxApplyWarnings = 20
)

// lastPath is a flag whose last value counts. It keeps the others for a warning, because
// 'ottla apply' adds up its files.
type lastPath struct {
	file     string
	replaced []string
}

func (p *lastPath) Type() string   { return "string" }
func (p *lastPath) String() string { return p.file }

func (p *lastPath) Set(path string) error {
	if p.file != "" && p.file != path {
		p.replaced = append(p.replaced, p.file)
	}
	p.file = path
	return nil
}

// startManifest is the file or folder of --apply.
type startManifest struct {
	lastPath
	streams cli.Streams
	hasData bool // the node has run before
	follows bool // --apply-watch
	brokers int  // --apply-brokers

	digest     string // of the files that were read last
	manifest   *manifest.Manifest
	unreadable error // in place of a manifest
	startup    manifest.Startup
	// problems are the entries that are not in effect.
	problems []string
	// held are the topics that delete nothing, because their entry is not in effect.
	held []string
}

func (s *startManifest) addFlag(flags *pflag.FlagSet) {
	flags.Var(&s.lastPath, "apply", "YAML `file` of 'ottla apply', or a folder of them, to apply at each start; deletes nothing (default: $"+config.ApplyVariable+")")
}

// read comes before the start. A mistake in the file stops only a new node, which nobody depends on yet.
func (s *startManifest) read(streams cli.Streams, cfg *config.Broker) error {
	s.file = cmp.Or(s.file, streams.Getenv(config.ApplyVariable))
	if s.file == "" && (s.follows || s.brokers > 0) {
		return cli.Usagef("--apply-watch and --apply-brokers need a file: name it with --apply")
	}
	if s.file == "" {
		return nil
	}
	s.streams, s.hasData = streams, hasData(cfg)
	s.streams.ReadFile = rereadable(streams.ReadFile, s.follows)
	if s.hasData {
		s.brokers = 0
		s.load(manifest.ParseValidFiles)
		return nil
	}
	s.load(manifest.ParseFiles)
	return s.unreadable
}

// topics returns those that must delete nothing before the file is applied.
func (s *startManifest) topics() []string {
	if s.manifest == nil {
		return nil
	}
	return s.manifest.TopicNames()
}

func hasData(cfg *config.Broker) bool {
	return slices.ContainsFunc(append([]string{cfg.MetadataLogDir}, cfg.LogDirs...), func(dir string) bool {
		_, err := os.Stat(filepath.Join(dir, logfile.MetaPropertiesFile))
		return !errors.Is(err, fs.ErrNotExist)
	})
}

// apply makes one attempt, reports what is not in effect, and returns the first failure.
// A pure controller leaves the file to the brokers.
func (s *startManifest) apply(ctx context.Context, n node.Node, log *slog.Logger) error {
	if s.file == "" || !n.Config().BrokerRole {
		return nil
	}
	outcome := s.attempt(ctx, n)
	if interrupted(ctx) {
		return nil
	}
	s.held = slices.Compact(slices.Sorted(slices.Values(outcome.Held)))
	n.HoldTopics(s.held)
	problems := words.Lines(slices.Concat(outcome.Failed, outcome.Skipped), maxApplyWarnings, "%d more, which 'ottla apply' shows")
	first := len(s.problems) == 0 // with this content of the file
	if first {
		for _, file := range s.replaced {
			log.Warn("only the last --apply counts: put the files into one folder, and name that", "ignored", file)
		}
		for _, note := range outcome.Notes {
			log.Warn("an entry of the file may not do what it should", "file", s.file, "reason", note)
		}
	}
	if first || len(outcome.Changes) > 0 || len(problems) == 0 {
		log.Info("applied the file", "file", s.file, "changes", len(outcome.Changes), "problems", len(problems),
			"made", strings.Join(outcome.Changes[:min(len(outcome.Changes), maxApplyWarnings)], ", "))
	}
	s.report(n, log, problems)
	if len(outcome.Failed) > 0 {
		return fmt.Errorf("%s: %s", s.file, outcome.Failed[0])
	}
	return nil
}

// attempt acts as the node itself, which has all rights.
func (s *startManifest) attempt(ctx context.Context, n node.Node) manifest.Outcome {
	if s.unreadable != nil {
		return manifest.Outcome{Failed: []string{"the whole file: " + s.unreadable.Error()}, Held: s.held}
	}
	ctx, cancel := context.WithTimeout(ctx, applyTimeout)
	defer cancel()
	cluster := n.OwnCluster()
	cl, err := cluster.Connect(ctx)
	if err != nil {
		return manifest.Outcome{Failed: []string{"the whole file: " + err.Error()}, Held: s.topics()}
	}
	defer cl.Close()
	return s.startup.Apply(ctx, s.manifest, manifest.Options{
		Client: cl, Timeout: applyTimeout / 4, Brokers: s.brokers,
		Registry: func() (*sr.Client, error) { return cluster.Registry, nil },
		HasPassword: func(_ context.Context, user, mechanism, password string) (bool, error) {
			return n.Security().HasPassword(user, mechanism, password), nil
		},
	})
}

// report shows the problems in the node's health, and logs those that are new.
func (s *startManifest) report(n node.Node, log *slog.Logger, problems []string) {
	var warnings []health.Finding
	id := n.Config().NodeID
	for _, problem := range problems {
		if !slices.Contains(s.problems, problem) {
			log.Warn("a part of the file was not applied", "file", s.file, "reason", problem)
		}
		warnings = append(warnings, health.Finding{
			Code:    health.ApplyIncomplete,
			Node:    &id,
			Message: fmt.Sprintf("on node %d, a part of the file of --apply is not in effect", id),
			Detail:  problem,
			Remedy:  "correct the file if it is wrong. 'ottla apply -f FILE' shows what is left to do, and applies it if you add --execute",
		})
	}
	if len(s.held) > 0 {
		warnings = append(warnings, health.Finding{
			Code:    health.ApplyPausesDeletion,
			Node:    &id,
			Message: fmt.Sprintf("on node %d, retention and compaction pause for topics whose entry in the file of --apply is not in effect", id),
			Topics:  s.held,
			Remedy:  "correct the entry, and run 'ottla apply -f FILE --execute' if the warning stays",
		})
	}
	s.problems = problems
	n.SetWarnings("apply", warnings)
}
