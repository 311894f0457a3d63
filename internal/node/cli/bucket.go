package cli

import (
	"log/slog"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"ottla/internal/broker"
	"ottla/internal/cli"
	"ottla/internal/objstore"
)

func bucketCommand(app *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "bucket",
		Short: "Inspect and repair the object store of tiered topics and backups",
		Args:  cli.UsageArgs(cobra.NoArgs),
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(bucketCheck(app), bucketPoints(app), bucketVerify(app), bucketRepair(app), bucketAdopt(app), bucketDelete(app))
	return cmd
}

// bucketRetries is how often a command repeats a request after a transient error.
const bucketRetries = 4

// openBucket opens the store at url, or at ottla.bucket.url if url is empty. Server and
// credentials come from the sources of a node's configuration.
func openBucket(app *cli.App, env func(*slog.Logger) broker.Env, f *serveFlags, url string) (store *objstore.Bucket, closeStore func(), err error) {
	flags := *f
	if url != "" {
		const key = "ottla.bucket.url="
		flags.Set = slices.DeleteFunc(slices.Clone(f.Set), func(s string) bool { return strings.HasPrefix(s, key) })
		flags.bucket = url
	}
	cfg, err := flags.load(app.Streams)
	if err != nil {
		return nil, nil, err
	}
	if cfg.Bucket.URL == "" {
		return nil, nil, cli.Usagef("no bucket is named. Give its URL, or give -c with a node's configuration that has ottla.bucket.url")
	}
	store, err = broker.OpenBucket(cfg, env(slog.New(slog.DiscardHandler)), bucketRetries)
	if err != nil {
		return nil, nil, cli.Usagef("%w", err)
	}
	return store, store.Close, nil
}
