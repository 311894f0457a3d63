package cli

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/fetch"
)

// consumeFlags are the flags of consume.
type consumeFlags struct {
	link         *link
	decoding     decoding
	filter       recordFilter
	offsets      []string
	count        int64
	exitAtEnd    bool
	partitions   []int32
	format       string
	envelopes    bool
	keyDelimiter string
	delimiter    string
	nulls        bool
	pattern      bool
	isolation    string
	group        string
	protocol     string
	shareGroup   string
	ack          string
	// offline names the partitions that had no leader when the read was planned.
	offline error
}

func (a *App) consume() *cobra.Command {
	f := &consumeFlags{}
	cmd := &cobra.Command{
		Use:   "consume TOPIC…",
		Short: "Print the records of topics",
		Long: "Print the records of topics from the beginning, and wait for more. With -e, stop at the end.\n\n" +
			offsetGrammar + "\n\n" + formatGrammar + "\n\n" + decodeGrammar + "\n\n" +
			envelopeGrammar + "\n\n" + groupGrammar + "\n\n" + shareGrammar,
		Args:              usageArgs(cobra.MinimumNArgs(1)),
		ValidArgsFunction: a.completeTopics(func() *link { return f.link }, 0),
		Example: example(`
ottla consume greetings
# what is there now, with keys and offsets
ottla consume orders -e -f '%o %k: %s\n'
# the last ten records; the last hour
ottla consume orders -o -10 -e
ottla consume orders -o @-1h:@now -J
# the first five large orders
ottla consume orders --filter 'record.value.total > 100' -c 5
# share the partitions with the other members of a group, go on where it stopped
ottla consume orders -g billing
# take ten jobs from a queue
ottla consume jobs --share-group workers -c 10`),
		RunE: func(cmd *cobra.Command, args []string) error { return a.runConsume(cmd.Context(), f, args) },
	}
	flags := cmd.Flags()
	f.link = a.linkFlags(flags)
	f.decoding.flags(f.link, flags)
	f.filter.flag(flags)
	flags.StringArrayVarP(&f.offsets, "offset", "o", nil, "where to begin and to end (see above; default: beginning)")
	flags.Int64VarP(&f.count, "count", "c", 0, "stop after this many records")
	flags.Int64VarP(&f.count, "num", "n", 0, "same as -c")
	flags.BoolVarP(&f.exitAtEnd, "exit", "e", false, "stop at the current end of the topics")
	flags.Int32SliceVarP(&f.partitions, "partition", "p", nil, "only these partitions")
	flags.StringVarP(&f.format, "output-format", "f", "", "print each record by this format (see above)")
	flags.BoolVarP(&f.envelopes, "json", "J", false, "print each record as a JSON object with all its fields")
	flags.StringVarP(&f.keyDelimiter, "key-delimiter", "K", "", "also print the key, with this after it")
	flags.StringVarP(&f.delimiter, "delimiter", "D", `\n`, "print this after each record")
	flags.BoolVarP(&f.nulls, "null", "Z", false, "print "+nullText+" for null keys and values")
	flags.BoolVarP(&f.pattern, "regex", "r", false, "TOPIC… are regular expressions")
	flags.StringVar(&f.isolation, "isolation-level", "", "read_committed or read_uncommitted (default: -X isolation.level, else read_uncommitted)")
	flags.StringVar(&f.isolation, "isolation", "", "short for --isolation-level")
	flags.StringVarP(&f.group, "group", "g", "", "read as a member of this consumer `group` (see above)")
	flags.StringVar(&f.protocol, "group-protocol", "", "classic or consumer (default: -X group.protocol, else classic)")
	flags.StringVar(&f.shareGroup, "share-group", "", "read as a member of this share `group` (see above)")
	flags.StringVar(&f.ack, "ack", "", "accept, release or reject the records of a share group (default: accept)")
	a.mustComplete(cmd, "ack", completeWords("accept", "release", "reject"))
	a.mustComplete(cmd, "group", func(cmd *cobra.Command, _ []string, _ string) ([]cobra.Completion, cobra.ShellCompDirective) {
		return a.completeGroups(f.link, 0)(cmd, nil, "")
	})
	a.mustComplete(cmd, "group-protocol", completeWords(client.ClassicGroup, client.ConsumerGroup))
	return cmd
}

// printer returns the record formatter, or nil for envelopes.
func (f *consumeFlags) printer(json bool) (formatter, error) {
	if f.envelopes && f.format != "" {
		return nil, errors.New("-J and -f exclude each other")
	}
	if f.decoding.raw && f.decoding.typed {
		return nil, errors.New("--raw and --typed exclude each other")
	}
	if f.decoding.raw && f.decoding.always {
		return nil, errors.New("--raw and --decode exclude each other")
	}
	null := ""
	if f.nulls {
		null = nullText
	}
	switch {
	case f.format != "":
		return parseFormat(f.format, null)
	case f.envelopes || json:
		return nil, nil
	}
	keyDelimiter, err := unescape(f.keyDelimiter)
	if err != nil {
		return nil, err
	}
	delimiter, err := unescape(f.delimiter)
	return delimited(keyDelimiter, delimiter, null), err
}

func (a *App) runConsume(ctx context.Context, f *consumeFlags, topics []string) error {
	format, err := f.printer(a.structured())
	if err != nil {
		return usage(err)
	}
	defer f.decoding.link.close()
	schemas := &rowFlags{registryLink: new(*f.decoding.link), raw: f.decoding.raw}
	defer schemas.close()
	if err := f.filter.compileForStream(ctx, schemas); err != nil {
		return err
	}
	defer f.filter.report(a)
	needs := client.Needs{Partitions: f.partitions, Group: cmp.Or(f.group, f.shareGroup), Share: f.shareGroup != ""}
	if !f.pattern {
		needs.Topics = topics
	}
	defer f.link.explainWaits(ctx, needs)()
	if f.shareGroup != "" || f.ack != "" {
		return a.runShare(ctx, f, topics, format)
	}
	what, err := client.ParseOffsets(f.offsets, time.Now())
	if err != nil {
		return usage(err)
	}
	if f.group == "" && what.From.Kind == client.Stored {
		return usagef("there are stored offsets only in a consumer group: -g is missing")
	}
	if f.group == "" && f.protocol != "" {
		return usagef("--group-protocol is for -g")
	}
	if f.exitAtEnd && what.Until.Kind == client.Unset {
		what.Until = client.AtEnd
	}
	f.exitAtEnd = what.Until.Kind != client.Unset
	if err := f.checkIsolation(); err != nil {
		return err
	}
	if f.group != "" {
		return a.runGroup(ctx, f, topics, what, format)
	}
	cl, err := f.link.connect(ctx, fetch.ReaderOptions()...)
	if err != nil {
		return err
	}
	defer cl.Close()
	plan, err := f.plan(ctx, cl, topics, what)
	if err != nil {
		return err
	}
	r := a.newReading(ctx, f, format)
	r.Client, r.Left = cl, plan
	err = r.Run(ctx)
	a.printed = true // no error object after the records
	return r.finish(ctx, f, err)
}

// checkIsolation makes the isolation flag override the other client settings. It
// stores the effective level in f.
func (f *consumeFlags) checkIsolation() error {
	if f.isolation != "" {
		if _, err := client.IsolationOption(f.isolation); err != nil {
			return usagef("--isolation-level: %w", err)
		}
		f.link.properties = append(f.link.properties, "isolation.level="+f.isolation)
	}
	p, err := f.link.settings()
	f.isolation = p["isolation.level"]
	return err
}

// plan asks the cluster where the partitions of the topics begin and end.
func (f *consumeFlags) plan(ctx context.Context, cl *kgo.Client, names []string, what client.Span) (map[client.Partition]*fetch.Range, error) {
	ctx, cancel := context.WithTimeout(ctx, f.link.timeout)
	defer cancel()
	return client.PlanRead(ctx, cl, client.Selection{
		Topics: names, Regex: f.pattern, Partitions: f.partitions, Span: what, Committed: f.isolation == client.ReadCommitted,
		Open:    func(note string) { f.link.app.Notef("ottla: %s", note) },
		Offline: func(err error) { f.offline = err },
	})
}

const envelopeGrammar = `-J prints kcat's object for each record, which is not valid JSON if a record is not UTF-8.
--format json and yaml are always valid: they add the bytes of such a record in key_base64,
value_base64 or headers_base64. produce -J reads both kinds of JSON.`

// offsetGrammar describes -o in the help of consume.
const offsetGrammar = `-o says where to begin. -o FROM:UNTIL reads a range, without the record at UNTIL:
  beginning, oldest, earliest, start    the first record
  end, newest, latest                   after the last record
  stored                                the committed offset of the group of -g, else the first record
  N                                     offset N
  -N                                    N records before the end
  +N                                    N records after the first one
  @TIME                                 the first record at or after TIME
  s@TIME, e@TIME                        kcat's form of @TIME: and :@TIME
  :UNTIL                                from the first record
TIME is a date (2026-01-31), a date and time (2026-01-31T12:00:00Z; UTC without a zone),
now, a time before now (-90s, -1h30m, -7d), or a number since 1970: seconds with 10 digits,
milliseconds with 13, microseconds with 16, nanoseconds with 19. UNTIL is determined when
the command starts. From beyond the end of a compacted topic, the command prints only keys
that it has not read yet, because compaction may have removed their earlier records.`
