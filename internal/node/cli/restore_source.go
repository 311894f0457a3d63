package cli

import (
	"slices"
	"strings"

	"ottla/internal/cli"
	"ottla/internal/config"
	"ottla/internal/objstore"
)

// hasOwnSource tells whether the old cluster's bucket has settings of its own.
func (f *restoreFlags) hasOwnSource() bool { return f.source.File != "" || len(f.source.Set) > 0 }

// openSource opens the old cluster's bucket. Settings of its own replace all of the node's, so that
// no secret of the new bucket reaches another server.
func (f *restoreFlags) openSource(app *cli.App) (store *objstore.Bucket, closeStore func(), err error) {
	if !f.hasOwnSource() {
		return openBucket(app, f.env, &f.serveFlags, f.url)
	}
	for _, setting := range f.source.Set {
		if name, _, _ := strings.Cut(setting, "="); !strings.HasPrefix(name, "ottla.bucket.") {
			return nil, nil, cli.Usagef("--source-set takes ottla.bucket.KEY=VALUE; 'ottla config list' has the keys")
		} else if _, known := config.Lookup(config.ScopeBroker, name); !known {
			return nil, nil, cli.Usagef("--source-set: there is no key %.60q; 'ottla config list' has the keys", name)
		}
	}
	alone := &cli.App{Streams: app.Streams}
	alone.Env = slices.DeleteFunc(slices.Clone(app.Env), func(variable string) bool {
		return strings.HasPrefix(variable, "OTTLA_") || strings.HasPrefix(variable, "KAFKA_")
	})
	if store, closeStore, err = openBucket(alone, f.env, &serveFlags{NodeFlags: f.source}, f.url); err != nil {
		return nil, nil, cli.Usagef("the source has only the settings of --source-config and --source-set: %w", err)
	}
	return store, closeStore, nil
}
