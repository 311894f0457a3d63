package cli

import (
	"context"
	"fmt"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/console/expression"
	"ottla/internal/export/rows"
	"ottla/internal/schemaregistry/serde"
)

// recordFilter is the flag --filter: an expression of the console.
type recordFilter struct {
	text    string
	program *expression.Program // nil without the flag
	codec   func(context.Context) (*serde.Codec, error)
	// unanswered, if set, is told of the first failure. Its error ends the command.
	unanswered func(error) error
	// failures counts the records for which the expression had no answer. They do not match.
	failures int64
	failure  error // the first
	answered bool  // for some record
}

func (f *recordFilter) flag(flags *pflag.FlagSet) {
	flags.StringVar(&f.text, "filter", "", "only records for which this `expression` of the console is true, such as 'record.value.total > 100'")
}

// compile takes the source of a codec for the typed form, which may give nil. It is
// called for each record that names a schema.
func (f *recordFilter) compile(codec func(context.Context) (*serde.Codec, error)) (err error) {
	if f.text == "" {
		return nil
	}
	f.codec = codec
	if f.program, err = expression.Compile(f.text); err != nil {
		return usagef("--filter: %w", err)
	}
	return nil
}

// compileForStream is compile for a command that may never end, and so names the first failure at once.
func (f *recordFilter) compileForStream(ctx context.Context, schemas *rowFlags) error {
	options, err := schemas.options(ctx)
	if err != nil {
		return err
	}
	f.unanswered = func(err error) error {
		schemas.app.Notef("ottla: --filter could not be evaluated at %v. Such records are left out", err)
		return nil
	}
	return f.compile(rows.NewDecoder(options).Codec)
}

// matches fails if the registry or unanswered does, or ctx ends.
func (f *recordFilter) matches(ctx context.Context, r *kgo.Record) (_ bool, err error) {
	if f.program == nil {
		return true, nil
	}
	var codec *serde.Codec
	if serde.MayHaveSchema(r) {
		if codec, err = f.codec(ctx); err != nil {
			return false, err
		}
	}
	record, err := expression.Variable(ctx, codec, r)
	if err != nil {
		return false, err
	}
	matches, err := f.program.Matches(ctx, record)
	if err == nil || ctx.Err() != nil {
		f.answered = true
		return matches, ctx.Err()
	}
	if f.failures == 0 {
		f.failure = fmt.Errorf("partition %d, offset %d: %w", r.Partition, r.Offset, err)
		if f.unanswered != nil {
			if err := f.unanswered(f.failure); err != nil {
				return false, err
			}
		}
	}
	f.failures++
	return false, nil
}

// report names the records that were left out without an answer.
func (f *recordFilter) report(a *App) {
	if f.failures > 0 {
		a.Notef("ottla: records left out because --filter could not be evaluated for them: %d. The first is at %v", f.failures, f.failure)
	}
}
