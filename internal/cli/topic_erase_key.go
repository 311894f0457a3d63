package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
)

func (a *App) topicEraseKey(l *link) *cobra.Command {
	f := &getFlags{}
	f.link = l
	var execute bool
	cmd := &cobra.Command{
		Use:   "erase-key TOPIC KEY",
		Short: "Write a tombstone to each partition that has a value of a key",
		Long: "Write a tombstone to each partition of a compacted topic that has a value of a key. Compaction then erases\n" +
			"the values. The command reads the whole topic, so it does not matter which client wrote the key, or how many\n" +
			"partitions the topic had then. A restore from an earlier point leaves the key out. Without --execute the\n" +
			"command only shows where the key is.\n\n" +
			"Give KEY as to `ottla get`. The exit code is 3 if no record has the key.",
		Args:              usageArgs(cobra.ExactArgs(2)),
		ValidArgsFunction: a.completeTopics(func() *link { return l }, 1),
		Example: example(`
ottla topic erase-key users ann
ottla topic erase-key users ann --execute`),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.runEraseKey(cmd.Context(), f, args[0], args[1], execute)
		},
	}
	flags := cmd.Flags()
	f.decoding.link = l.registryFlag(flags)
	flags.BoolVar(&f.decoding.raw, "raw", false, "compare the bytes of keys, without the schema registry")
	flags.StringVar(&f.keyFormat, "key-format", "string", "KEY is a string, hex or base64")
	flags.BoolVar(&execute, "execute", false, "write the tombstones; without it, only show where the key is")
	a.mustComplete(cmd, "key-format", completeWords("string", "hex", "base64"))
	return cmd
}

func (a *App) runEraseKey(ctx context.Context, f *getFlags, topic, text string, execute bool) error {
	key, err := f.key(ctx, text)
	if err != nil {
		return err
	}
	defer f.decoding.link.close()
	cl, err := f.link.connect(ctx, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		return err
	}
	defer cl.Close()
	if err := a.checkCompaction(topic, client.CompactionOf(ctx, cl, topic)); err != nil {
		return err
	}
	keys, err := client.StoredKeys(ctx, cl, client.KeyQuery{Topic: topic, Key: key, Timeout: f.link.timeout})
	if err != nil {
		return searchFailure(err)
	}
	if execute {
		writing, cancel := context.WithTimeout(ctx, f.link.timeout)
		defer cancel()
		if err := a.erase(writing, cl, topic, key, keys); err != nil {
			return err
		}
	}
	if len(keys) == 0 {
		return fmt.Errorf("%w: no record in topic %s has this key", client.ErrNoValue, topic)
	}
	return a.printErasure(topic, keys, execute)
}

// erase writes the missing tombstones, and records the erasure. It does the latter even if the topic has
// no record of the key, because a restore point may.
func (a *App) erase(ctx context.Context, cl *kgo.Client, topic string, key client.Key, found []client.StoredKey) error {
	var tombstones []*kgo.Record
	var erased []client.StoredKey
	for _, k := range found {
		if k.Deleted {
			erased = append(erased, k)
		} else {
			tombstones = append(tombstones, k.Tombstone(topic))
		}
	}
	if err := client.ProduceAll(ctx, cl, tombstones); err != nil {
		return fmt.Errorf("not all tombstones were written: %s. Run the command again to write the rest", client.Explain(err))
	}
	for _, r := range tombstones {
		erased = append(erased, client.StoredKey{Partition: r.Partition, Key: r.Key, Offset: r.Offset})
	}
	if len(found) == 0 {
		erased = []client.StoredKey{{Partition: -1, Key: key.Bytes}}
	}
	if err := client.NoteErasure(ctx, cl, topic, erased); errors.Is(err, client.ErrNoErasures) {
		a.Notef("ottla: a broker runs Apache Kafka or an older release, so the erasure is not recorded, and a restore from a backup would bring the key back. " +
			"If the cluster has restore points, run the command again after its upgrade")
	} else if err != nil {
		return fmt.Errorf("the key has its tombstones, but a restore would bring it back, because the erasure is not recorded: %s. Run the command again", client.Explain(err))
	}
	return nil
}

// checkCompaction refuses a topic in which a tombstone would erase nothing.
func (a *App) checkCompaction(topic string, c client.Compaction) error {
	switch {
	case !c.Known:
		a.Notef("ottla: cannot read the configs of topic %s. A tombstone erases values only if the topic is compacted", topic)
	case !c.Enabled:
		return fmt.Errorf("topic %s is not compacted, so a tombstone would erase nothing. Its records are deleted only by retention or 'ottla topic trim'", topic)
	case !c.HasDeadline:
		a.Notef("ottla: topic %s has no max.compaction.lag.ms, so compaction may keep the values indefinitely. Set it with 'ottla topic config'", topic)
	}
	return nil
}

func (a *App) printErasure(topic string, keys []client.StoredKey, execute bool) error {
	tombstones := len(slices.DeleteFunc(slices.Clone(keys), func(k client.StoredKey) bool { return k.Deleted }))
	result := struct {
		Topic      string             `json:"topic"`
		Found      []client.StoredKey `json:"found"`
		Tombstones int                `json:"tombstones"`
		DryRun     bool               `json:"dry_run"`
	}{topic, keys, tombstones, !execute}
	return a.Print(result, func(w io.Writer) {
		table := newTable("#PARTITION", "#OFFSET", "TOMBSTONE")
		for _, k := range keys {
			state := "missing"
			if k.Deleted {
				state = "exists already"
			} else if execute {
				state = "written"
			}
			table.row(k.Partition, k.Offset, state)
		}
		table.write(w)
		if !execute && tombstones > 0 {
			fmt.Fprintln(w, "Nothing was written. Add --execute to run this plan.")
		}
	})
}
