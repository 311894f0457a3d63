package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/sr"

	"ottla/internal/client"
	"ottla/internal/schemaregistry/format"
	"ottla/internal/textfile"
)

// schemaFile holds the flags of a command that reads a schema.
type schemaFile struct {
	language   string
	references []string
	normalize  bool
}

func (f *schemaFile) flags(a *App, cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.language, "type", "", "avro, protobuf or json (default: by the file's name and content)")
	cmd.Flags().StringArrayVar(&f.references, "reference", nil, "imported schema as `name=subject[@version]` (repeatable)")
	cmd.Flags().BoolVar(&f.normalize, "normalize", false, "ignore the order of properties, imports and Protobuf fields")
	a.mustComplete(cmd, "type", completeWords("avro", "protobuf", "json"))
}

// read reads the schema from the file in args, or from standard input.
func (f *schemaFile) read(a *App, args []string) (s sr.Schema, err error) {
	var text []byte
	name := cmp.Or(strings.Join(args, ""), "-")
	if name == "-" {
		text, err = parseStdin(a.Streams, format.MaxBytes, textfile.DecodeUnicode)
	} else {
		text, err = parseFile(a.Streams, name, textfile.DecodeUnicode)
	}
	if err != nil {
		return s, usage(err)
	}
	s.Schema, s.Type = string(text), client.SchemaTypeOf(name, text)
	if f.language != "" && s.Type.UnmarshalText([]byte(strings.ToUpper(f.language))) != nil {
		return s, usagef("--type %s: must be avro, protobuf or json", f.language)
	}
	for _, reference := range f.references {
		name, target, ok := strings.Cut(reference, "=")
		if !ok {
			return s, usagef("--reference %q is not name=subject[@version]", reference)
		}
		subject, version, err := client.SplitSubjectVersion(target)
		if err != nil {
			return s, err
		}
		s.References = append(s.References, sr.SchemaReference{Name: name, Subject: subject, Version: int(version)})
	}
	return s, nil
}

func (a *App) schemaCreate(l *registryLink) *cobra.Command {
	var f schemaFile
	cmd := &cobra.Command{
		Use:     "create SUBJECT [FILE]",
		Aliases: []string{"register"},
		Short:   "Register a schema as the next version of a subject",
		Long: "Register a schema from a file or from standard input as the next version of a subject.\n" +
			"If the subject has the schema already, nothing changes.",
		Args: usageArgs(cobra.RangeArgs(1, 2)),
		Example: example(`
ottla schema create orders-value order.avsc
ottla schema create invoices-value invoice.proto --reference money.proto=money@1`),
		RunE: l.run(func(ctx context.Context, registry *sr.Client, args []string) error {
			s, err := f.read(a, args[1:])
			if err != nil {
				return err
			}
			created, err := client.RegisterSchema(ctx, registry, args[0], s, f.normalize)
			if err != nil {
				return err
			}
			return a.Print(created, func(w io.Writer) {
				fmt.Fprintf(w, "%s version %d has id %d\n", created.Subject, created.Version, created.ID)
			})
		}),
	}
	f.flags(a, cmd)
	return cmd
}

func (a *App) schemaCheck(l *registryLink) *cobra.Command {
	var f schemaFile
	var version client.SchemaVersion
	cmd := &cobra.Command{
		Use:   "check SUBJECT [FILE]",
		Short: "Check whether a schema is compatible with a subject",
		Long: "Check a schema from a file or from standard input as a registration would, and print every\n" +
			"difference that breaks the subject's compatibility level. The exit code is 1 if there is one.",
		Args:    usageArgs(cobra.RangeArgs(1, 2)),
		Example: example("ottla schema check orders-value order.avsc"),
		RunE: l.run(func(ctx context.Context, registry *sr.Client, args []string) error {
			s, err := f.read(a, args[1:])
			if err != nil {
				return err
			}
			result, err := client.CheckSchema(ctx, registry, args[0], version, s, f.normalize)
			if err != nil {
				return err
			}
			err = a.Print(map[string]any{"compatible": result.Is, "messages": list(result.Messages)}, func(w io.Writer) {
				for _, message := range result.Messages {
					fmt.Fprintln(w, message)
				}
				if result.Is {
					fmt.Fprintln(w, "compatible")
				}
			})
			if err == nil && !result.Is {
				return fmt.Errorf("the schema is not compatible with %s", args[0])
			}
			return err
		}),
	}
	f.flags(a, cmd)
	cmd.Flags().Var(&version, "version", "compare with this version only")
	return cmd
}
