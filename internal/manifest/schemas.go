package manifest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	"ottla/internal/client"
	"ottla/internal/textfile"
)

// Subject is a subject of the registry with its last versions, the oldest first.
type Subject struct {
	Subject       string   `yaml:"subject"`
	Compatibility string   `yaml:"compatibility,omitempty"`
	Versions      []Schema `yaml:"versions"`

	lacksRules bool
}

// LacksRules tells whether an export has left out metadata or a rule set of the subject.
func (s *Subject) LacksRules() bool { return s.lacksRules }

// Schema is a version of a subject, from a file or as text.
type Schema struct {
	// Version is the number by which references in the manifest name it. A registry may give it
	// another one.
	Version    int32       `yaml:"version,omitempty"`
	File       string      `yaml:"file,omitempty"`
	Type       string      `yaml:"type,omitempty"`
	Schema     string      `yaml:"schema,omitempty"`
	References []Reference `yaml:"references,omitempty"`
	// Unchecked marks a version from the time of a laxer compatibility level.
	Unchecked bool `yaml:"unchecked,omitempty"`

	language sr.SchemaType
}

// Reference is a schema that another one imports.
type Reference struct {
	Name    string `yaml:"name"`
	Subject string `yaml:"subject"`
	Version int32  `yaml:"version"`
}

func (s *Subject) resolve(sources Sources) (string, error) {
	switch {
	case s.Subject == "":
		return "", errors.New("subject is missing")
	case len(s.Versions) == 0:
		return s.Subject, errors.New("versions is missing, such as [{file: order.avsc}]")
	}
	for i := range s.Versions {
		if err := s.Versions[i].resolve(sources); err != nil {
			return s.Subject, fmt.Errorf("entry %d of versions: %w", i+1, err)
		}
	}
	return s.Subject, resolveLevel(&s.Compatibility)
}

func (s *Schema) resolve(sources Sources) error {
	switch {
	case (s.File == "") == (s.Schema == ""):
		return errors.New("give either file or schema")
	case slices.ContainsFunc(s.References, func(r Reference) bool { return r.Name == "" || r.Subject == "" || r.Version == 0 }):
		return errors.New("a reference needs name, subject and version")
	case s.File != "":
		content, err := sources.read(s.File)
		if err != nil {
			return err
		}
		text, err := textfile.DecodeUnicode(content)
		if err != nil {
			return fmt.Errorf("%s: %w", s.File, err)
		}
		s.Schema = string(text)
	}
	s.language = client.SchemaTypeOf(s.File, []byte(s.Schema))
	if s.Type != "" && s.language.UnmarshalText([]byte(strings.ToUpper(s.Type))) != nil {
		return errors.New("type must be avro, protobuf or json")
	}
	return nil
}

func resolveLevel(level *string) error {
	known := []string{"NONE", "BACKWARD", "FORWARD", "FULL", "BACKWARD_TRANSITIVE", "FORWARD_TRANSITIVE", "FULL_TRANSITIVE"}
	if *level = strings.ToUpper(*level); *level != "" && !slices.Contains(known, *level) {
		return textfile.Unknown("compatibility level", *level, known)
	}
	return nil
}

func configPath(subject string) string {
	return strings.TrimSuffix("/config/"+url.PathEscape(subject), "/")
}

// readLevel returns the compatibility level that is set on a subject, or on the registry for "".
func readLevel(ctx context.Context, registry *sr.Client, subject string) (string, error) {
	var answer struct{ CompatibilityLevel string }
	if err := registry.Do(ctx, http.MethodGet, configPath(subject), nil, &answer); err != nil && !isNotFound(err) {
		return "", err
	}
	return answer.CompatibilityLevel, nil
}

// writeLevel removes the subject's own config for the level "".
func writeLevel(ctx context.Context, registry *sr.Client, subject, level string) error {
	if level != "" {
		return registry.Do(ctx, http.MethodPut, configPath(subject), map[string]string{"compatibility": level}, nil)
	}
	if err := registry.Do(ctx, http.MethodDelete, configPath(subject), nil, nil); !isNotFound(err) {
		return err
	}
	return nil
}

func isInvalid(err error) bool {
	answer, ok := errors.AsType[*sr.ResponseError](err)
	return ok && answer.StatusCode == http.StatusUnprocessableEntity
}

func isNotFound(err error) bool {
	answer, ok := errors.AsType[*sr.ResponseError](err)
	return ok && answer.StatusCode == http.StatusNotFound
}
