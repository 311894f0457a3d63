package manifest

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"ottla/internal/acl"
	"ottla/internal/client"
)

// rejected describes the entries that ParseValid has left out.
type rejected struct {
	errs []error
	// files counts those that were left out as a whole.
	files int
	// acls is set if an ACL is among them. denials has the principals to whom they may deny something.
	acls     bool
	denials  []string
	subjects []string
	topics   []string
}

// ParseValid is Parse for Startup: it leaves out the entries that have a mistake, and Startup
// names them. It fails only if the file is no YAML document with sections.
func ParseValid(content []byte, s Sources) (*Manifest, error) {
	m, mistake := Parse(content, s)
	if mistake == nil {
		return m, nil
	}
	root, _, err := readDocument(content)
	if err != nil || root.Kind != yaml.MappingNode {
		return nil, mistake
	}
	m = new(Manifest)
	for _, f := range m.fields(root, "the file") {
		m.readSection(f, s)
	}
	if hasUnreadACLs(root) {
		m.rejected.note(ACL{}, true)
	}
	if len(m.rejected.errs) == 0 {
		m.reject(mistake)
	}
	return m, nil
}

// hasUnreadACLs tells whether the section of ACLs is misspelt, is no list, or is there twice.
func hasUnreadACLs(root *yaml.Node) bool {
	seen := false
	for pair := range slices.Chunk(root.Content, 2) {
		name, list := pair[0].Value, cmp.Or(pair[1].Alias, pair[1])
		if !strings.HasPrefix(strings.ToLower(name), "acl") {
			continue
		}
		if seen || name != "acls" || list.Kind != yaml.SequenceNode {
			return true
		}
		seen = true
	}
	return false
}

func (m *Manifest) reject(err error) {
	if err != nil {
		m.rejected.errs = append(m.rejected.errs, err)
	}
}

// field is a pair of a mapping.
type field struct{ key, value *yaml.Node }

// decode reads a mapping that has only this field.
func (f field) decode(into any) error {
	return decodeNode(&yaml.Node{Kind: yaml.MappingNode, Content: []*yaml.Node{f.key, f.value}}, into, f.key.Value)
}

// fields returns the pairs of a mapping whose keys it has once.
func (m *Manifest) fields(n *yaml.Node, name string) (all []field) {
	n = cmp.Or(n.Alias, n)
	if n.Kind != yaml.MappingNode {
		m.reject(checkForm(n, reflect.TypeFor[Configs](), name))
		return nil
	}
	count := map[string]int{}
	for pair := range slices.Chunk(n.Content, 2) {
		key := pair[0]
		all = append(all, field{key, pair[1]})
		count[key.Value]++
		if count[key.Value] == 2 {
			m.reject(fmt.Errorf("line %d: %s is listed twice", key.Line, key.Value))
		}
	}
	return slices.DeleteFunc(all, func(f field) bool { return count[f.key.Value] > 1 })
}

func (m *Manifest) readSection(f field, s Sources) {
	switch f.key.Value {
	case "cluster":
		m.readCluster(f.value)
	case "policies":
		m.Policies = readEntries[Policy](m, f, s)
	case "topics":
		m.Topics = readEntries[Topic](m, f, s)
	case "users":
		m.Users = readEntries[User](m, f, s)
	case "acls":
		m.ACLs = readEntries[ACL](m, f, s)
	case "quotas":
		m.Quotas = readEntries[Quota](m, f, s)
	case "schemas":
		m.Schemas = readEntries[Subject](m, f, s)
	case "mirrors":
		m.Mirrors = readEntries[Mirror](m, f, s)
	default: // a mistake, or keep, which a start does not need
		m.reject(f.decode(new(Manifest)))
	}
}

func (m *Manifest) readCluster(n *yaml.Node) {
	for _, f := range m.fields(n, "cluster") {
		if f.key.Value == "configs" {
			m.readClusterConfigs(f.value)
			continue
		}
		var c Cluster
		if err := cmp.Or(f.decode(&c), resolveLevel(&c.SchemaCompatibility)); err != nil {
			m.reject(err)
		} else {
			m.Cluster.SchemaCompatibility = c.SchemaCompatibility
		}
	}
}

func (m *Manifest) readClusterConfigs(n *yaml.Node) {
	m.Cluster.Configs = Configs{}
	for _, f := range m.fields(n, "configs") {
		some := Configs{}
		if err := cmp.Or(f.decode(&some), some.resolve()); err != nil {
			m.reject(err)
			continue
		}
		for name, value := range some {
			if _, set := m.Cluster.Configs[name]; !set || f.key.Tag != mergeTag {
				m.Cluster.Configs[name] = value
			}
		}
	}
}

// readEntries returns the valid entries of a section. Of two with one name, neither is valid.
func readEntries[T any, E entry[T]](m *Manifest, f field, s Sources) (valid section[T]) {
	list := cmp.Or(f.value.Alias, f.value)
	if list.Kind != yaml.SequenceNode {
		m.reject(f.decode(new(Manifest)))
		return nil
	}
	type parsed struct {
		item             T
		name             string
		badForm, invalid error
	}
	all, count := make([]parsed, len(list.Content)), map[string]int{}
	for i, n := range list.Content {
		e := &all[i]
		e.badForm = decodeNode(n, &e.item, "the entry")
		e.name, e.invalid = E(&e.item).resolve(s)
		count[e.name]++
	}
	for i, e := range all {
		if e.name != "" && count[e.name] > 1 {
			e.invalid = errListedTwice
		}
		if err := cmp.Or(e.badForm, e.invalid); err != nil {
			m.reject(entryError(f.key.Value, e.name, i, err))
			m.rejected.note(e.item, e.badForm != nil)
		} else {
			valid = append(valid, e.item)
		}
	}
	return valid
}

// note keeps what other entries depend on. An entry with a bad form was read only in part.
func (r *rejected) note(item any, badForm bool) {
	switch item := item.(type) {
	case Topic:
		r.topics = append(r.topics, item.Name)
	case Subject:
		r.subjects = append(r.subjects, item.Subject)
	case ACL:
		r.acls = true
		if badForm || len(item.Deny) > 0 {
			r.denials = append(r.denials, client.PrincipalOf(cmp.Or(item.Principal, acl.Everyone)))
		}
	}
}

// decodeNode reads as much of a node as it can, and returns its first mistake.
func decodeNode(n *yaml.Node, into any, name string) error {
	err := n.Decode(into)
	// The library refuses aliases that never end or grow too much, which withoutAliases relies on.
	if unbounded := n.Decode(new(any)); unbounded != nil {
		return firstMistake(unbounded)
	}
	return cmp.Or(checkForm(withoutAliases(n), reflect.TypeOf(into).Elem(), name), firstMistake(err))
}

func firstMistake(err error) error {
	if wrong, ok := errors.AsType[*yaml.TypeError](err); ok {
		return errors.New(wrong.Errors[0]) // the first line of its own text has no cause
	}
	return err
}

// withoutAliases returns a copy of a node in which checkForm sees what aliases and merges bring.
func withoutAliases(n *yaml.Node) *yaml.Node {
	plain := *cmp.Or(n.Alias, n)
	content := plain.Content
	plain.Content = nil
	if plain.Kind != yaml.MappingNode {
		for _, item := range content {
			plain.Content = append(plain.Content, withoutAliases(item))
		}
		return &plain
	}
	var values map[string]yaml.Node
	_ = n.Decode(&values) // the caller has decoded it before
	for _, key := range slices.Sorted(maps.Keys(values)) {
		value := values[key]
		plain.Content = append(plain.Content, &yaml.Node{Value: key, Line: value.Line}, withoutAliases(&value))
	}
	return &plain
}
