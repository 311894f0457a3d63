package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/sr"

	"ottla/internal/client"
	"ottla/internal/export/rows"
)

// rowFlags say how records become the rows of a file or table.
type rowFlags struct {
	*registryLink
	jsonSubject  string
	raw          bool
	connectTypes bool
}

func (l *link) rowFlags(flags *pflag.FlagSet) *rowFlags {
	f := &rowFlags{registryLink: l.registryFlag(flags)}
	flags.StringVar(&f.jsonSubject, "json-subject", "", "give JSON without a schema id the columns of the JSON schema in this `subject`[@version]")
	flags.BoolVar(&f.raw, "raw", false, "use no schema registry: values are JSON, text or bytes, and none is bad")
	flags.BoolVar(&f.connectTypes, "connect-types", false, "turn the types of Debezium and Kafka Connect into dates, timestamps and decimals, and use the schema in a value of JsonConverter")
	return f
}

func (f *rowFlags) options(ctx context.Context) (o rows.Options, err error) {
	o.Connect = f.connectTypes
	switch {
	case f.raw && f.jsonSubject != "":
		return o, usagef("--json-subject needs the registry, and --raw uses none: give only one")
	case f.raw:
		return o, nil
	case f.jsonSubject != "":
		o.JSONSchema, err = f.jsonSchema(ctx)
	}
	o.Registry = func(ctx context.Context) (*sr.Client, error) {
		f.close()
		registry, err := f.open(ctx)
		if errors.Is(err, client.ErrNoRegistry) {
			err = fmt.Errorf("a record names a schema: %w; --raw keeps its bytes", err)
		}
		return registry, err
	}
	return o, err
}

func (f *rowFlags) jsonSchema(ctx context.Context) (id int32, _ error) {
	subject, version, err := client.SplitSubjectVersion(f.jsonSubject)
	if err != nil {
		return 0, err
	}
	registry, err := f.open(ctx)
	if err != nil {
		return 0, err
	}
	schema, err := client.GetSchema(ctx, registry, subject, version)
	if err == nil && schema.Type != sr.TypeJSON.String() {
		err = usagef("--json-subject: %s has the type %s: name a subject with a JSON schema", subject, schema.Type)
	}
	return int32(schema.ID), err
}
