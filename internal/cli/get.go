package cli

import (
	"context"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"ottla/internal/client"
	"ottla/internal/schemaregistry/serde"
)

// getFlags are the flags of get. It prints as consume does.
type getFlags struct {
	consumeFlags
	keyFormat, partitioner string
}

func (a *App) get() *cobra.Command {
	f := &getFlags{}
	cmd := &cobra.Command{
		Use:   "get TOPIC KEY",
		Short: "Print the newest committed value of a key",
		Long: "Print the newest committed value of a key. There is no index: each partition is read backward until it\n" +
			"has the key, or to its start. In a partition the highest offset wins, between partitions the timestamp.\n" +
			"A tombstone deletes only within its partition, so a value in another partition is still printed.\n\n" +
			"KEY is the key as consume prints it. A key with a schema is given as its JSON, whichever version of the\n" +
			"schema it was written with. With --raw, or a KEY in hex or base64, only bytes are compared.\n\n" +
			"The exit code is 3 if the key has no record, or is deleted in each partition. It is 1 if the search could\n" +
			"not be completed; --timeout is how long it may stand still.\n\n" + formatGrammar + "\n\n" + decodeGrammar,
		Args:              usageArgs(cobra.ExactArgs(2)),
		ValidArgsFunction: a.completeTopics(func() *link { return f.link }, 1),
		Example: example(`
ottla get users ann
# read only the partition to which a Java or franz-go producer sends this key
ottla get users ann --partitioner java -J
# a key of Kafka's LongSerializer
ottla get accounts 000000000000002a --key-format hex`),
		RunE: func(cmd *cobra.Command, args []string) error { return a.runGet(cmd.Context(), f, args[0], args[1]) },
	}
	flags := cmd.Flags()
	f.link = a.linkFlags(flags)
	f.decoding.flags(f.link, flags)
	flags.StringVar(&f.keyFormat, "key-format", "string", "KEY is a string, hex or base64")
	flags.Int32SliceVarP(&f.partitions, "partition", "p", nil, "search only these partitions")
	flags.StringVar(&f.partitioner, "partitioner", "", "search only the partition that this client chooses by default: java, librdkafka or sarama")
	flags.StringVarP(&f.format, "output-format", "f", "", "print the record by this format (see above)")
	flags.BoolVarP(&f.envelopes, "json", "J", false, "print the record as a JSON object with all its fields")
	flags.StringVarP(&f.keyDelimiter, "key-delimiter", "K", "", "also print the key, with this after it")
	flags.StringVarP(&f.delimiter, "delimiter", "D", `\n`, "print this after the record")
	a.mustComplete(cmd, "key-format", completeWords("string", "hex", "base64"))
	a.mustComplete(cmd, "partitioner", completeWords(client.Partitioners...))
	return cmd
}

func (f *getFlags) key(ctx context.Context, text string) (key client.Key, err error) {
	switch f.keyFormat {
	case "hex":
		key.Bytes, err = hex.DecodeString(text)
	case "base64":
		key.Bytes, err = base64.StdEncoding.DecodeString(text)
	case "string":
		key.Bytes = []byte(text)
		if !f.decoding.raw {
			key.Codec = func() (*serde.Codec, error) { return f.decoding.open(ctx) }
		}
	default:
		return key, usagef("--key-format %s: must be string, hex or base64", f.keyFormat)
	}
	if err != nil {
		return key, usagef("the key is not %s: %w", f.keyFormat, err)
	}
	return key, nil
}

func (a *App) runGet(ctx context.Context, f *getFlags, topic, text string) error {
	if a.structured() && f.format != "" {
		return usagef("-f and --format %s exclude each other", a.format)
	}
	format, err := f.printer(a.structured())
	if err != nil {
		return usage(err)
	}
	key, err := f.key(ctx, text)
	if err != nil {
		return err
	}
	defer f.decoding.link.close()
	cl, err := f.link.connect(ctx)
	if err != nil {
		return err
	}
	defer cl.Close()
	found, err := client.Newest(ctx, cl, client.KeyQuery{Topic: topic, Key: key, Partitions: f.partitions, Partitioner: f.partitioner, Timeout: f.link.timeout})
	if err != nil {
		return searchFailure(err)
	}
	for _, note := range found.Notes() {
		a.Notef("ottla: %s", note)
	}
	if err := found.Absence(); err != nil {
		return err
	}
	r := a.newReading(ctx, &f.consumeFlags, format)
	if a.structured() {
		others, _ := json.Marshal(found.Others) // they have only numbers
		r.moreFields = fmt.Sprintf(`,"others":%s,"open_transaction":%t`, others, found.Open)
	}
	if err := r.one(found.Record, found.Broker); err != nil {
		return err
	}
	return r.flushOutput()
}

func searchFailure(err error) error {
	switch {
	case errors.Is(err, client.ErrKeyNotDecoded):
		return fmt.Errorf("could not search: %w. To compare bytes, give --raw or --key-format hex", err)
	case isUsage(err):
		return err
	}
	return fmt.Errorf("could not search: %w", err)
}
