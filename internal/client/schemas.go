package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	"ottla/internal/schemaregistry/format"
)

// ErrNoRegistry means that a cluster has no known schema registry.
var ErrNoRegistry = errors.New("no schema registry")

// SchemaVersion is the number of a version of a subject. 0 is not set.
type SchemaVersion int

const latestVersion = -1

// Set reads a number or "latest".
func (v *SchemaVersion) Set(text string) error {
	n, err := strconv.ParseInt(text, 10, 32)
	if text == "latest" {
		n = latestVersion
	} else if err != nil || n < 1 {
		return &InputError{fmt.Errorf("version %q is neither a number from 1 nor latest", text)}
	}
	*v = SchemaVersion(n)
	return nil
}

func (v *SchemaVersion) String() string { return strconv.Itoa(int(*v)) }

// Type names the value in the help of a flag.
func (v *SchemaVersion) Type() string { return "version" }

// SplitSubjectVersion reads "subject" or "subject@version".
func SplitSubjectVersion(text string) (subject string, version SchemaVersion, err error) {
	i := strings.LastIndexByte(text, '@')
	if i < 0 {
		return text, latestVersion, nil
	}
	err = version.Set(text[i+1:])
	return text[:i], version, err
}

// Schema is a version of a subject.
type Schema struct {
	Subject    string               `json:"subject,omitempty"`
	Version    int                  `json:"version,omitempty"`
	ID         int                  `json:"id"`
	Type       string               `json:"type"`
	References []sr.SchemaReference `json:"references"`
	Schema     string               `json:"schema"`
}

func newSchema(s sr.SubjectSchema) Schema {
	return Schema{s.Subject, s.Version, s.ID, s.Type.String(), List(s.References), s.Schema.Schema}
}

// withParam adds a parameter to the requests of ctx if it is wanted.
func withParam(ctx context.Context, wanted bool, param sr.Param, others ...sr.Param) context.Context {
	if wanted {
		others = append(others, param)
	}
	return sr.WithParams(ctx, others...)
}

// GetSchema gets a version of a subject; the latest if it is not set.
func GetSchema(ctx context.Context, registry *sr.Client, subject string, v SchemaVersion) (Schema, error) {
	s, err := registry.SchemaByVersion(ctx, subject, cmp.Or(int(v), latestVersion))
	return newSchema(s), err
}

// Pretty returns the text of the schema, indented.
func (s Schema) Pretty() string { return format.Pretty(format.Type(s.Type), s.Schema) }

// SchemaByID gets a schema by the id that records carry. It has no subject and version.
func SchemaByID(ctx context.Context, registry *sr.Client, id int) (Schema, error) {
	s, err := registry.SchemaByID(ctx, id)
	return newSchema(sr.SubjectSchema{ID: id, Schema: s}), err
}

// ListSubjects returns the latest version of each subject. deleted includes soft-deleted ones.
func ListSubjects(ctx context.Context, registry *sr.Client, deleted bool) ([]Schema, error) {
	return newSchemas(registry.AllSchemas(withParam(ctx, deleted, sr.ShowDeleted, sr.LatestOnly)))
}

// ListVersions returns the versions of a subject. deleted includes soft-deleted ones.
func ListVersions(ctx context.Context, registry *sr.Client, subject string, deleted bool) ([]Schema, error) {
	return newSchemas(registry.Schemas(withParam(ctx, deleted, sr.ShowDeleted), subject))
}

func newSchemas(found []sr.SubjectSchema, err error) ([]Schema, error) {
	all := make([]Schema, len(found))
	for i, s := range found {
		all[i] = newSchema(s)
	}
	return all, err
}

// ResolveSchemaID reads an id, "subject[@version]", or "latest" of the subject own. An
// empty text gives 0.
func ResolveSchemaID(ctx context.Context, registry *sr.Client, text, own string) (int, error) {
	if id, err := strconv.ParseInt(text, 10, 32); text == "" || err == nil && id > 0 {
		return int(id), nil
	}
	subject, version, err := SplitSubjectVersion(text)
	if err != nil {
		return 0, err
	}
	if text == "latest" {
		subject = own
	}
	s, err := GetSchema(ctx, registry, subject, version)
	return s.ID, err
}

// SchemaDiff is the difference between two versions of a subject.
type SchemaDiff struct {
	Subject  string
	From, To int
	Lines    []string
}

func (d SchemaDiff) String() string {
	return fmt.Sprintf("--- %s version %d\n+++ %[1]s version %[3]d\n%s", d.Subject, d.From, d.To, strings.Join(d.Lines, "\n"))
}

// DiffSchemas compares two versions. Those that are not set are the last two.
func DiffSchemas(ctx context.Context, registry *sr.Client, subject string, from, to SchemaVersion) (SchemaDiff, error) {
	all, err := registry.SubjectVersions(ctx, subject)
	if err != nil {
		return SchemaDiff{}, err
	}
	if from == 0 && len(all) > 1 {
		from = SchemaVersion(all[len(all)-2])
	}
	before, err := GetSchema(ctx, registry, subject, from)
	if err != nil {
		return SchemaDiff{}, err
	}
	after, err := GetSchema(ctx, registry, subject, to)
	if err != nil {
		return SchemaDiff{}, err
	}
	return SchemaDiff{subject, before.Version, after.Version, format.Diff(before.Pretty(), after.Pretty())}, nil
}
