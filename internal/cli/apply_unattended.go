package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"ottla/internal/client"
	"ottla/internal/manifest"
	"ottla/internal/xsync"
)

// applyUnattended does what a node does with the file of --apply, and fails if a part is then not in effect.
func (p *applier) applyUnattended(ctx context.Context, m *manifest.Manifest, o manifest.Options) error {
	if m.Schemas != nil || m.Cluster.SchemaCompatibility != "" {
		if _, err := o.Registry(); errors.Is(err, client.ErrNoRegistry) {
			p.app.Notef("ottla: this command could not check the schemas: %v. The brokers will apply them, and 'ottla cluster health' will report any mistakes", err)
			m.Schemas, m.Cluster.SchemaCompatibility = nil, ""
		}
	}
	retries, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()
	var startup manifest.Startup
	outcome := startup.Apply(ctx, m, o)
	for len(outcome.Failed) > 0 && xsync.Sleep(retries, time.Second) {
		outcome = startup.Apply(ctx, m, o)
	}
	if problems := slices.Concat(outcome.Failed, outcome.Skipped); len(problems) > 0 {
		return fmt.Errorf("a part of the file is not in effect: %s. Correct the file, or read the plan of 'ottla apply' and execute it", strings.Join(problems, "; "))
	}
	return p.app.Print(struct{}{}, func(w io.Writer) { fmt.Fprintln(w, "The file is applied.") })
}
