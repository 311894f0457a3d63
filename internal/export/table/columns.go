package table

import (
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"

	"ottla/internal/client/display"
	"ottla/internal/export/iceberg"
	"ottla/internal/export/rows"
	"ottla/internal/schemaregistry/column"
)

// adopt takes the columns and the partition spec of a version for the next files.
func (s *session) adopt(v version) error {
	root, err := v.Columns()
	if err != nil {
		return err
	}
	s.table, s.union = v, rows.NewUnion(root)
	s.partitioner, err = v.partitioner(s.noteOnce)
	return err
}

func (v version) partitioner(note func(string)) (*iceberg.Partitioner, error) {
	p, err := v.Partitioner()
	if err == nil && p.Outdated != nil {
		note("the writer uses an earlier partition spec, because " + p.Outdated.Error())
	}
	return p, err
}

// extend commits the columns of a row before any file has them. So all writers use the
// field ids that the catalog has accepted.
func (s *session) extend(ctx context.Context, row rows.Row) error {
	for committed := false; ; committed = true {
		v, err := s.load(ctx)
		if err != nil {
			return err
		}
		if err := s.checkVersion(ctx, v); err != nil {
			return err
		}
		if err := s.adopt(v); err != nil {
			return err
		}
		wider := s.union.With(row.Layout)
		if wider == s.union {
			return nil
		}
		if committed {
			return errors.New("the table lacks the columns that were just committed")
		}
		s.noteColumns(wider.Root, row) // first, since the answer may be lost
		if err := s.commitState(ctx, v, change{columns: wider.Root}); err != nil {
			return err
		}
	}
}

func (s *session) noteColumns(root *column.Field, row rows.Row) {
	if added := findColumns(root, "", func(f *column.Field) bool { return f.ID == 0 }); added != nil {
		s.Notef("adding the columns %s", display.Printable(strings.Join(added, ", ")))
	}
	if note := unfilledNote(root); note != "" {
		if row.Untyped() {
			note += "; JSON without a schema has fields only with --json-subject, or with --connect-types if it is from Kafka Connect"
		}
		s.Notef("ottla: %s", display.Printable(note))
	}
}

// unfilledNote names the owner's columns that have found no field. It is empty before the first record.
func unfilledNote(root *column.Field) string {
	unfilled := findColumns(root, "", func(f *column.Field) bool { return f.Identities == nil })
	if unfilled == nil || !slices.ContainsFunc(root.Fields, func(f *column.Field) bool { return f.Identities != nil }) {
		return ""
	}
	return "the writer leaves these columns null, since no field of the records so far goes to them: " + strings.Join(unfilled, ", ")
}

// jsonAsString finds the type that Iceberg lacks, but no member with that name.
var jsonAsString = regexp.MustCompile(`json([,>]|$)`)

// findColumns returns path and type of the outermost members that match.
func findColumns(parent *column.Field, path string, matches func(*column.Field) bool) (found []string) {
	for _, f := range parent.Fields {
		if parent.Kind == column.Struct && matches(f) {
			found = append(found, path+f.Name+" ("+jsonAsString.ReplaceAllString(f.Type(), "string$1")+")")
		} else {
			found = append(found, findColumns(f, path+f.Name+".", matches)...)
		}
	}
	return found
}
