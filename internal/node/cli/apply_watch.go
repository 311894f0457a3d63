package cli

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"ottla/internal/cli"
	"ottla/internal/manifest"
	"ottla/internal/node"
	"ottla/internal/xsync"
)

const (
	// applyPatience is how long serve tries: a topic may need brokers that start later.
	applyPatience = 15 * time.Minute
	// brokersPatience is how long new topics wait for --apply-brokers.
	brokersPatience = 5 * time.Minute
	// maxApplyPause is how long a warning may outlast its cause, and a changed file go unnoticed.
	minApplyPause, maxApplyPause = time.Second / 4, 10 * time.Second
	// settleTime is how long changed files must stay the same, because several may change together.
	settleTime = time.Second
)

// load reads the manifest, and tells whether it or a file that it names differs from the last time.
func (s *startManifest) load(parser cli.ManifestParser) (changed bool) {
	hash, streams := sha256.New(), s.streams
	streams.ReadFile = func(name string) ([]byte, error) {
		content, err := s.streams.ReadFile(name)
		fmt.Fprintln(hash, name, sha256.Sum256(content), err)
		return content, err
	}
	if s.follows {
		parser = requireEndMarker(parser)
	}
	s.manifest, s.unreadable = streams.ReadManifest(parser, s.file)
	before := s.digest
	s.digest = string(hash.Sum(nil))
	return s.digest != before
}

// requireEndMarker refuses files without YAML's end marker. The first half of a file is often
// valid too, and may grant more: it can lack a denial, or the host of an ACL.
func requireEndMarker(parser cli.ManifestParser) cli.ManifestParser {
	return func(files []manifest.File, sources manifest.Sources) (*manifest.Manifest, error) {
		for i, f := range files {
			if f.Err == nil && !bytes.HasSuffix(bytes.TrimSpace(f.Content), []byte("\n...")) {
				files[i].Err = errors.New(`the file may be incomplete: with --apply-watch, end it with the line "..."`)
			}
		}
		return parser(files, sources)
	}
}

// watch makes further attempts until no problem is left, or with --apply-watch until stop is called.
func (s *startManifest) watch(ctx context.Context, n node.Node, log *slog.Logger) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() {
		var waited time.Duration
		pauses := xsync.Backoff{First: minApplyPause, Max: maxApplyPause}
		for pause := pauses.First; (s.follows || len(s.problems) > 0) && xsync.Sleep(ctx, pause); pause = pauses.After(pause) {
			if waited += pause; waited > brokersPatience {
				s.brokers = 0
			}
			if s.file != "-" && s.load(manifest.ParseValidFiles) && s.follows {
				for xsync.Sleep(ctx, settleTime) && s.load(manifest.ParseValidFiles) {
				}
				s.startup.Restart()
				s.problems, waited, pause = nil, 0, minApplyPause
			} else if len(s.problems) == 0 {
				continue
			}
			if waited > applyPatience {
				s.startup.GiveUp()
			}
			_ = s.apply(ctx, n, log) // it has reported the failure
		}
	})
	return func() {
		cancel()
		watcher.Wait()
	}
}
