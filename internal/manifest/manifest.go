// Package manifest brings a Kafka cluster to the state of a YAML file, and writes that file.
//
// ParseFiles reads one or more files. NewPlan compares them with the cluster, and Plan.Execute makes the
// changes. Export does the reverse. Each section of the file has a Go file with its type,
// its checks, its comparison and its export. Startup applies a file when a node starts.
//
// Start reading at Manifest and NewPlan.
package manifest

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"path/filepath"

	"go.yaml.in/yaml/v3"

	"ottla/internal/mirror/link"
)

// Manifest is the wanted state of a cluster. A section that is nil is neither read nor changed.
type Manifest struct {
	Cluster  Cluster          `yaml:"cluster,omitempty"`
	Policies section[Policy]  `yaml:"policies,omitempty"`
	Topics   section[Topic]   `yaml:"topics,omitempty"`
	Users    section[User]    `yaml:"users,omitempty"`
	ACLs     section[ACL]     `yaml:"acls,omitempty"`
	Quotas   section[Quota]   `yaml:"quotas,omitempty"`
	Schemas  section[Subject] `yaml:"schemas,omitempty"`
	Mirrors  section[Mirror]  `yaml:"mirrors,omitempty"`
	Keep     Keep             `yaml:"keep,omitempty"`

	rejected rejected
	unread   string // see SetUnread
	notes    []string
}

// Notes say what an export has left out on purpose.
func (m *Manifest) Notes() []string { return m.notes }

func (m *Manifest) notef(format string, args ...any) {
	m.notes = append(m.notes, fmt.Sprintf(format, args...))
}

// section is a list that is written even if it is empty.
type section[T any] []T

func (s section[T]) IsZero() bool { return s == nil }

// Cluster has the settings of the whole cluster.
type Cluster struct {
	Configs             Configs `yaml:"configs,omitempty"`
	SchemaCompatibility string  `yaml:"schemaCompatibility,omitempty"`
}

// Sources gives a manifest the files and variables that it names.
type Sources struct {
	Dir      string // of the manifest
	ReadFile func(name string) ([]byte, error)
	Getenv   func(name string) string
	// ReadLogin reads a file of client settings, and the files that those name.
	ReadLogin func(name string) (*link.Login, error)
}

func (s Sources) path(name string) string {
	if filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(s.Dir, name)
}

func (s Sources) read(name string) ([]byte, error) { return s.ReadFile(s.path(name)) }

// Parse reads and checks a manifest, with the passwords and schemas that it names.
func Parse(content []byte, s Sources) (*Manifest, error) {
	m := new(Manifest)
	if err := decode(content, m); err != nil {
		return nil, err
	}
	return m, cmp.Or(
		m.Cluster.Configs.resolve(), resolveLevel(&m.Cluster.SchemaCompatibility), resolveAll("policies", m.Policies, s),
		resolveAll("topics", m.Topics, s), resolveAll("users", m.Users, s), resolveAll("acls", m.ACLs, s),
		resolveAll("quotas", m.Quotas, s), resolveAll("schemas", m.Schemas, s), resolveAll("mirrors", m.Mirrors, s),
	)
}

// entry is an item of a section.
type entry[T any] interface {
	*T
	// resolve checks the item and converts it to what a cluster takes. No other item of the
	// section may have its name, unless that is empty.
	resolve(Sources) (name string, err error)
}

func resolveAll[T any, E entry[T]](title string, items section[T], s Sources) error {
	seen := map[string]bool{}
	for i := range items {
		name, err := E(&items[i]).resolve(s)
		if name != "" && seen[name] {
			err = errListedTwice
		}
		if seen[name] = true; err != nil {
			return entryError(title, name, i, err)
		}
	}
	return nil
}

var errListedTwice = errors.New("it is listed twice")

func entryError(title, name string, index int, err error) error {
	return fmt.Errorf("%s: %s: %w", title, cmp.Or(name, fmt.Sprint("entry ", index+1)), err)
}

// YAML returns the file of an exported manifest.
func (m *Manifest) YAML() ([]byte, error) {
	var b bytes.Buffer
	e := yaml.NewEncoder(&b)
	e.SetIndent(2)
	err := errors.Join(e.Encode(m), e.Close())
	return b.Bytes(), err
}
