package schemaregistry

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
)

// document is a JSON object that the registry keeps for its clients: metadata, a
// rule set or a config. It has sorted members and none that is null, so equal
// documents are equal strings. The empty string is an absent document.
type document string

func newDocument(members map[string]any) document {
	if members == nil {
		return ""
	}
	maps.DeleteFunc(members, func(_ string, v any) bool { return v == nil })
	return document(encode(members))
}

// UnmarshalJSON accepts an object or null.
func (d *document) UnmarshalJSON(text []byte) error {
	members, err := decodeObject(text)
	*d = newDocument(members)
	return err
}

// MarshalJSON returns the document.
func (d document) MarshalJSON() ([]byte, error) {
	if d == "" {
		return []byte("null"), nil
	}
	return []byte(d), nil
}

func decodeObject(text []byte) (members map[string]any, err error) {
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	err = d.Decode(&members)
	return members, err
}

// members returns a new map, also for an absent document.
func (d document) members() map[string]any {
	if members, err := decodeObject([]byte(d)); err == nil {
		return members
	}
	return map[string]any{}
}

// into decodes the document. An absent one leaves v as it is.
func (d document) into(v any) error {
	if d == "" {
		return nil
	}
	return json.Unmarshal([]byte(d), v)
}

// means reports whether two metadata or two rule sets are the same to a client. Clients differ in
// which empty members they write, and in the order of sets.
func (d document) means(other document) bool {
	return d == other || bytes.Equal(encode(essence("", d.members())), encode(essence("", other.members())))
}

// essence changes the value of a member to one spelling, which is nil for an empty one.
func essence(name string, value any) any {
	switch v := value.(type) {
	case map[string]any:
		for key, member := range v {
			if name == "tags" { // its keys are paths
				v[key] = essence(name, member)
			} else if name != "properties" && name != "params" { // these are the user's own
				v[key] = essence(key, member)
			}
		}
		maps.DeleteFunc(v, func(_ string, member any) bool { return member == nil })
		if len(v) == 0 {
			return nil
		}
	case []any:
		for i := range v {
			v[i] = essence("item", v[i])
		}
		if name == "tags" || name == "sensitive" {
			slices.SortFunc(v, func(a, b any) int { return bytes.Compare(encode(a), encode(b)) })
		}
		if len(v) == 0 {
			return nil
		}
	case bool:
		if name == "disabled" && !v {
			return nil
		}
	}
	return value
}

// with sets the members of other.
func (d document) with(other document) document {
	if d == "" || other == "" {
		return d + other
	}
	members := d.members()
	maps.Copy(members, other.members())
	return newDocument(members)
}

// merge combines metadata or rule sets one level deeper than with: tags and
// properties by key, rules by name. other wins.
func (d document) merge(other document) document {
	if d == "" || other == "" {
		return d + other
	}
	members := d.members()
	for name, value := range other.members() {
		switch added := value.(type) {
		case map[string]any:
			if old, ok := members[name].(map[string]any); ok {
				maps.Copy(old, added)
				value = old
			}
		case []any:
			value = append(withoutNamed(members[name], added), added...)
		}
		members[name] = value
	}
	return newDocument(members)
}

// withoutNamed filters a list. An item is a name, or an object with a name.
func withoutNamed(list any, remove []any) []any {
	nameOf := func(item any) string {
		if rule, ok := item.(map[string]any); ok {
			item = rule["name"]
		}
		name, _ := item.(string)
		return name
	}
	removed := map[string]bool{}
	for _, item := range remove {
		removed[nameOf(item)] = true
	}
	items, _ := list.([]any)
	kept := []any{}
	for _, item := range items {
		if !removed[nameOf(item)] {
			kept = append(kept, item)
		}
	}
	return kept
}

// metadata and ruleSet are what the registry knows of these documents.
type (
	metadata struct {
		Tags       map[string][]string
		Properties map[string]string
		Sensitive  []string
	}
	ruleSet struct{ MigrationRules, DomainRules, EncodingRules []rule }
	rule    struct{ Name, Type string }
)

// properties returns the properties of metadata.
func (d document) properties() map[string]string {
	var m metadata
	if d.into(&m) != nil {
		return nil
	}
	return m.Properties
}

// rules returns all rules of a rule set.
func (d document) rules() ([]rule, error) {
	var set ruleSet
	err := d.into(&set)
	return slices.Concat(set.MigrationRules, set.DomainRules, set.EncodingRules), err
}

func (d document) hasRule(ruleType string) bool {
	rules, err := d.rules()
	return err == nil && slices.ContainsFunc(rules, func(r rule) bool { return r.Type == ruleType })
}

// checkContract refuses metadata and rule sets that clients could not read back.
func checkContract(meta, set document) error {
	if err := meta.into(new(metadata)); err != nil {
		return invalidSchema.errorf("Invalid metadata: %v", err)
	}
	rules, err := set.rules()
	if err != nil {
		return invalidRuleSet.errorf("Invalid rule set: %v", err)
	}
	taken := map[string]bool{"": true}
	for _, r := range rules {
		if taken[r.Name] {
			return invalidRuleSet.errorf("Invalid rule set: every rule needs a name of its own.")
		}
		taken[r.Name] = true
	}
	return nil
}
