package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
)

// produceFlags are the flags of produce.
type produceFlags struct {
	link      *link
	key       string
	keySet    bool
	headers   []string
	codec     string
	codecSet  bool
	partition int32
	acks      string
	acksSet   bool
	count     int64
	quiet     bool
	input     inputOptions
	encoding  encoding

	partitioner  string
	delimiterSet bool
	// deliveryTimeout is 0 if the client applies it.
	deliveryTimeout time.Duration

	txnID      string
	txnTimeout time.Duration
}

func (a *App) produce() *cobra.Command {
	f := &produceFlags{}
	cmd := &cobra.Command{
		Use:   "produce TOPIC",
		Short: "Write records from standard input to a topic",
		Long: `Write records from standard input to a topic. The command exits with 0 if the cluster
has acknowledged every record.

By default, each line of text becomes one record. The command skips blank lines, removes a
byte order mark and the CR of Windows line endings, and converts UTF-16 to UTF-8.
It refuses files whose lines are not records, such as Parquet, gzip and indented JSON;
docs/input.md shows how to write their rows. To keep every byte instead, use -D, -f or --whole.

A key goes to the partition that Java's producer chooses. If other clients write the topic, name
them with --partitioner. The exit code is 1 if a tombstone leaves a value of its key in another
partition of a compacted topic. 'ottla topic erase-key' reaches all partitions.

With -J, the command reads records as JSON. It understands the output of 'ottla consume'
with -J or --format json, of 'kcat -J' and of 'rpk topic consume', and the console's downloads.
These records keep their timestamps, so retention may soon delete old records again.
Add --now to give them the current time.`,
		Args:              usageArgs(cobra.ExactArgs(1)),
		ValidArgsFunction: a.completeTopics(func() *link { return f.link }, 1),
		Example: example(`
echo hello | ottla produce greetings
# key and value, the key null where there is no colon
printf 'k1:v1\nk2:v2\n' | ottla produce orders -K:
# JSON, encoded with the latest schema of the subject orders-value
echo '{"id": 7}' | ottla produce orders --schema latest
# the partition that confluent-kafka and kcat choose for the key
echo Ann | ottla produce users -k ann --partitioner librdkafka
# a file as one value
cat logo.png | ottla produce images -k logo --whole
# copy a topic with keys, headers, timestamps and bytes as they are
ottla consume orders --format json -e --isolation read_committed | ottla produce orders-copy -J`),
		RunE: func(cmd *cobra.Command, args []string) error {
			f.keySet = cmd.Flags().Changed("key")
			f.delimiterSet = cmd.Flags().Changed("delimiter")
			f.codecSet = cmd.Flags().Changed("compression")
			f.acksSet = cmd.Flags().Changed("acks")
			return a.runProduce(cmd.Context(), f, args[0])
		},
	}
	flags := cmd.Flags()
	f.link = a.linkFlags(flags)
	f.encoding.flags(f.link, flags)
	flags.StringVarP(&f.key, "key", "k", "", "key of every record without a key (default: null)")
	flags.StringVarP(&f.input.keyDelimiter, "key-delimiter", "K", "", "delimiter between key and value")
	flags.StringVarP(&f.input.delimiter, "delimiter", "D", `\n`, "delimiter between records; if it is given, all other bytes are kept")
	flags.BoolVar(&f.input.whole, "whole", false, "send all of the input as one value")
	flags.StringArrayVarP(&f.headers, "header", "H", nil, "header `name=value` of every record (repeatable); without \"=\" the value is null")
	flags.StringVarP(&f.codec, "compression", "z", "none", "none, gzip, snappy, lz4 or zstd")
	flags.Int32VarP(&f.partition, "partition", "p", -1, "partition of every record (default: by key)")
	flags.StringVar(&f.partitioner, "partitioner", "", "choose the partition of a key as this client does by default: java, librdkafka or sarama (default: java)")
	flags.StringVar(&f.acks, "acks", "all", "replicas that must have a record: 0 (nobody), 1 (the leader) or all (-1)")
	flags.Int64VarP(&f.count, "count", "c", 0, "stop after this many records")
	flags.BoolVarP(&f.input.emptyIsNull, "null", "Z", false, "send empty keys and values as null; without -K, empty lines too")
	flags.BoolVarP(&f.input.envelopes, "json", "J", false, "read JSON objects as printed by consume -J")
	flags.BoolVar(&f.input.parser.Now, "now", false, "give records the current time, not the timestamps of the input")
	flags.StringVar(&f.input.parser.MissingValue, "missing-value", "error", "what an object of -J without a value is: error, null (a tombstone) or empty")
	flags.StringVarP(&f.input.format, "input-format", "f", "", `read records by a format, such as '%k %s\n'`)
	flags.StringVar(&f.txnID, "transactional-id", "", "write all records in one transaction of this `id`; a failure or an interrupt aborts it")
	flags.Var(Duration(&f.txnTimeout, time.Minute), "transaction-timeout", "`time` after which the cluster aborts the transaction")
	flags.BoolVarP(&f.quiet, "quiet", "q", false, "no summary on standard error, unless something fails")
	a.mustComplete(cmd, "partitioner", completeWords(client.Partitioners...))
	return cmd
}

// check turns flags into options of the client and of the input.
func (f *produceFlags) check() ([]kgo.Opt, error) {
	var err error
	if f.input.envelopes && f.input.format != "" {
		return nil, usagef("-J and -f exclude each other")
	}
	if f.input.delimiter, err = unescape(f.input.delimiter); err != nil {
		return nil, usage(err)
	}
	if f.input.keyDelimiter, err = unescape(f.input.keyDelimiter); err != nil {
		return nil, usage(err)
	}
	if f.input.delimiter == "" {
		return nil, usagef("-D must not be empty")
	}
	if !f.delimiterSet {
		f.input.delimiter = ""
	}
	if f.input.whole && (f.input.envelopes || f.input.format+f.input.delimiter+f.input.keyDelimiter != "") {
		return nil, usagef("--whole excludes -J, -f, -D and -K")
	}
	if missing := f.input.parser.MissingValue; !slices.Contains([]string{"error", "null", "empty"}, missing) {
		return nil, usagef("--missing-value %s: must be error, null or empty", missing)
	}
	f.input.parser.EncodesKey, f.input.parser.EncodesValue = f.encoding.key.text != "", f.encoding.value.text != ""
	f.input.notef = f.link.app.Notef
	if f.keySet {
		f.input.key = []byte(f.key)
	}
	f.input.headers = client.ParseHeaders(f.headers)
	if f.partition < -1 {
		return nil, usagef("-p %d: partitions are numbered from 0", f.partition)
	}
	return f.clientOptions()
}

func (f *produceFlags) clientOptions() ([]kgo.Opt, error) {
	p, err := f.link.settings()
	if err != nil {
		return nil, err
	}
	opts, err := client.ProduceOptions(f.partition, f.partitioner)
	if err != nil {
		return nil, usage(err)
	}
	if f.txnID != "" {
		opts = append(opts, kgo.TransactionalID(f.txnID), kgo.TransactionTimeout(f.txnTimeout))
	}
	codec, err := parseCodec(flagOr(f.codec, f.codecSet, p["compression.type"]))
	if err != nil {
		return nil, usage(err)
	}
	acks, idempotent, err := parseAcks(flagOr(f.acks, f.acksSet, p["acks"]), p["enable.idempotence"])
	if err != nil {
		return nil, usage(err)
	}
	opts = append(opts, kgo.ProducerBatchCompression(codec), kgo.RequiredAcks(acks))
	if !idempotent {
		opts = append(opts, kgo.DisableIdempotentWrite())
	}
	return opts, nil
}

// flagOr returns the flag's value, or the property if only the property is set.
func flagOr(flag string, set bool, property string) string {
	if !set && property != "" {
		return property
	}
	return flag
}

func parseCodec(name string) (kgo.CompressionCodec, error) {
	switch name {
	case "none", "":
		return kgo.NoCompression(), nil
	case "gzip":
		return kgo.GzipCompression(), nil
	case "snappy":
		return kgo.SnappyCompression(), nil
	case "lz4":
		return kgo.Lz4Compression(), nil
	case "zstd":
		return kgo.ZstdCompression(), nil
	}
	return kgo.CompressionCodec{}, fmt.Errorf("compression %q is not one of none, gzip, snappy, lz4, zstd", name)
}

// parseAcks parses acks and reports whether the producer is idempotent. Idempotence
// requires acks=all and is then the default, as in Java.
func parseAcks(text, idempotence string) (kgo.Acks, bool, error) {
	switch text {
	case "0":
		return kgo.NoAck(), false, nil
	case "1":
		return kgo.LeaderAck(), false, nil
	case "all", "-1":
		return kgo.AllISRAcks(), !strings.EqualFold(idempotence, "false"), nil
	}
	return kgo.Acks{}, false, fmt.Errorf("acks %q is not one of 0, 1, all", text)
}

func (a *App) runProduce(ctx context.Context, f *produceFlags, topic string) error {
	opts, err := f.check()
	if err == nil {
		err = f.takeDeliveryTimeout(opts)
	}
	if err != nil {
		return err
	}
	source, err := newInput(a.In, f.input)
	if err != nil {
		return usage(err)
	}
	defer f.encoding.link.close()
	notStarted := func(err error) error {
		a.Notef("0 records written to %s", topic)
		return err
	}
	encoder, err := f.encoding.encoder(ctx, topic)
	if err != nil {
		return notStarted(err)
	}
	t := &tally{app: a, topic: topic, parts: map[int32]*partitionTally{}}
	cl, err := t.refusals.Connect(ctx, f.link.connect, opts...)
	if err != nil {
		return notStarted(err)
	}
	defer cl.Close()
	needs := client.Needs{Topics: []string{topic}, Writes: true, AcksAll: cl.OptValue(kgo.RequiredAcks) == kgo.AllISRAcks(), TransactionalID: f.txnID}
	if f.partition >= 0 {
		needs.Partitions = []int32{f.partition}
	}
	defer f.link.explainWaits(ctx, needs)()
	if f.txnID != "" {
		if err := cl.BeginTransaction(); err != nil {
			return notStarted(err)
		}
	}
	if a.InTTY && !f.quiet && !f.input.whole {
		a.Notef("Type one record per line, and end with Ctrl-D.")
	}
	t.timed.Topic = t.topic
	warnOfRetention := f.link.watchRetention(ctx, cl, &t.timed, "raise the retention, or write old records with --now")
	readErr := t.send(ctx, cl, encoder.start(ctx, readAhead(ctx, source)), f)
	err = errors.Join(readErr, f.flush(ctx, cl))
	if f.txnID != "" {
		err = t.endTransaction(ctx, cl, f, err)
	}
	if err == nil && f.partition < 0 {
		err = t.checkTombstones(ctx, cl)
	}
	warnOfRetention()
	f.warnOfIgnoredDelay(ctx, a, cl, t.topic)
	return t.finish(err, f.quiet)
}

// warnOfIgnoredDelay comes after the records, which may have created the topic.
func (f *produceFlags) warnOfIgnoredDelay(ctx context.Context, a *App, cl *kgo.Client, topic string) {
	ctx, cancel := context.WithTimeout(ctx, f.link.timeout)
	defer cancel()
	if client.IgnoresDelay(ctx, cl, topic, f.input.headers) {
		a.Notef("ottla: %s is not a delay topic, so the records are neither delayed nor moved. See 'ottla delay describe'", topic)
	}
}

// noteSizeRemedy is for a record that is too large, and for a user who may not ask for the limit of the topic.
func (a *App) noteSizeRemedy(err error) {
	if client.IsCode(err, kerr.MessageTooLarge) {
		a.Notef("ottla: a batch must fit both the topic's max.message.bytes and -X max.request.size. " +
			"For a large record, raise both. If each record fits, lower max.request.size to the topic's limit")
	}
}

// tally counts produce results.
type tally struct {
	app   *App
	topic string
	// timed counts the records that have a timestamp in the input.
	timed    client.Written
	refusals client.Refusals

	mu       sync.Mutex
	sent     int64 // also the record number in messages
	produced int64
	failed   int64
	reported int64 // of the failed ones
	first    error
	finished bool // closing the client fails the rest, after the result is printed
	parts    map[int32]*partitionTally

	tombstones writtenTombstones
}

type partitionTally struct {
	Partition   int32 `json:"partition"`
	Records     int64 `json:"records"`
	FirstOffset int64 `json:"first_offset"`
	LastOffset  int64 `json:"last_offset"`
}

// send produces all records without waiting for responses. The client blocks
// when too many are in flight. send stops on invalid input, at the count or on an
// interrupt. Records already read are still sent.
func (t *tally) send(ctx context.Context, cl *kgo.Client, read <-chan readRecord, f *produceFlags) error {
	sending := context.WithoutCancel(ctx)
	checkAge := t.timed.CheckAges(ctx, cl, t.app.Warn)
	limit := client.LimitBatches(ctx, cl, t.topic)
	for f.count == 0 || t.sent < f.count {
		var next readRecord
		select {
		case next = <-read:
		case <-ctx.Done():
			return nil
		}
		if errors.Is(next.err, io.EOF) && next.line == 0 { // with a line, its JSON has ended early
			return nil
		}
		if next.err != nil {
			return fmt.Errorf("reading records: %s%w", linePrefix(next.line), next.err)
		}
		r := next.record
		r.Topic, r.Partition = t.topic, f.partition
		if limit(r) != nil {
			return nil //nolint:nilerr // an interrupt ends the input, as above
		}
		t.sent++
		if r.Timestamp.UnixMilli() >= 0 {
			checkAge(r)
			t.timed.Add(r)
		}
		number, line := t.sent, next.line
		f.deliver(sending, cl, r, func(r *kgo.Record, err error) { t.done(number, line, r, err) })
	}
	return nil
}

// readRecord is what input.next returned.
type readRecord struct {
	record *kgo.Record
	err    error
	line   int // see input.line
}

// readAhead reads records in a separate goroutine, because a read from standard input
// cannot be interrupted. After an interrupt the goroutine stays blocked until the
// process exits.
func readAhead(ctx context.Context, source *input) <-chan readRecord {
	read := make(chan readRecord, 256)
	go func() {
		for {
			record, err := source.next()
			select {
			case read <- readRecord{record, err, source.line}:
			case <-ctx.Done():
				return
			}
			if err != nil {
				return
			}
		}
	}()
	return read
}

// flush waits until all records have succeeded or failed. After an interrupt it waits
// at most for the request timeout.
func (f *produceFlags) flush(ctx context.Context, cl *kgo.Client) error {
	last, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(f.link.timeout, cancel) })
	defer stop()
	if err := cl.Flush(last); err != nil {
		return fmt.Errorf("interrupted before all records were acknowledged: %w", err)
	}
	return nil
}

// maxReportedFailures is the number of failed records that are reported individually.
// As many again are reported if the broker names them: they made their batch fail.
const maxReportedFailures = 10

// done is called when a record has succeeded or failed.
func (t *tally) done(number int64, line int, r *kgo.Record, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if err != nil {
		atFault, err := t.refusals.Explain(r, err)
		t.failed++
		if t.first == nil {
			t.first = err
		}
		if !t.finished && (t.reported < maxReportedFailures || atFault && t.reported < 2*maxReportedFailures) {
			t.reported++
			t.app.Notef("ottla: %srecord %d: %s", linePrefix(line), number, client.NewProblem(err, ""))
		}
		return
	}
	t.produced++
	t.tombstones.add(r)
	p := t.parts[r.Partition]
	if p == nil {
		p = &partitionTally{Partition: r.Partition, FirstOffset: r.Offset}
		t.parts[r.Partition] = p
	}
	p.Records++
	p.FirstOffset = min(p.FirstOffset, r.Offset)
	p.LastOffset = max(p.LastOffset, r.Offset)
}

func (t *tally) finish(err error, quiet bool) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.finished = true
	if t.failed > t.reported {
		t.app.Notef("ottla: and %s failed", client.CountOf(t.failed-t.reported, "more record"))
	}
	t.app.noteSizeRemedy(t.first)
	if !quiet || err != nil || t.failed > 0 {
		t.app.Notef("%d of %s written to %s", t.produced, client.CountOf(t.sent, "record"), t.topic)
	}
	if t.app.structured() {
		result := struct {
			Topic      string            `json:"topic"`
			Produced   int64             `json:"produced"`
			Failed     int64             `json:"failed"`
			Partitions []*partitionTally `json:"partitions"`
			Error      *client.Problem   `json:"error,omitempty"`
		}{t.topic, t.produced, t.failed, []*partitionTally{}, client.NewProblem(errors.Join(err, t.first), "")}
		for _, p := range slices.Sorted(maps.Keys(t.parts)) {
			result.Partitions = append(result.Partitions, t.parts[p])
		}
		t.app.printObject(result)
	}
	if err == nil && t.failed > 0 {
		return errItems
	}
	return err
}
