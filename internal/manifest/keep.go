package manifest

import (
	"fmt"
	"slices"

	"ottla/internal/mirror/link"
	"ottla/internal/pattern"
)

// Keep has patterns of the names that pruning leaves alone.
type Keep struct {
	Topics   []string `yaml:"topics,omitempty"`
	Users    []string `yaml:"users,omitempty"`
	Subjects []string `yaml:"subjects,omitempty"`
}

// check is not part of Parse. A start prunes nothing, so a pattern must not keep it from applying a file.
func (k Keep) check() error {
	for _, text := range k.Topics {
		if err := pattern.CheckTopicName(text); err != nil {
			return fmt.Errorf("keep.topics: %w", err)
		}
	}
	for _, text := range slices.Concat(k.Users, k.Subjects) {
		if err := pattern.CheckName(text); err != nil {
			return fmt.Errorf("keep: %w", err)
		}
	}
	return nil
}

// The kinds of changes that Keep prevents.
var keptKinds = []string{"topic", "user", "subject"}

func (k Keep) of(kind string) []string {
	return map[string][]string{"topic": k.Topics, "user": k.Users, "subject": k.Subjects}[kind]
}

// keeps tells whether a name is protected from pruning, by a pattern or as the only copy of what a mirror has saved.
func (p *Plan) keeps(kind, name string) bool {
	return link.IsSaved(name) || pattern.MatchAnyName(p.manifest.Keep.of(kind), name)
}

// checkKept names the patterns that match nothing, if the plan deletes something of their kind.
// It refuses one that was probably written for a name that the plan deletes.
func (p *Plan) checkKept() error {
	for _, kind := range keptKinds {
		deleted := p.deletedNames(kind)
		for _, text := range p.manifest.Keep.of(kind) {
			if len(deleted) == 0 || slices.ContainsFunc(p.existing[kind], func(name string) bool { return pattern.MatchName(text, name) }) {
				continue
			}
			if name, found := pattern.Misread(text, deleted); found {
				return fmt.Errorf("keep.%ss: %q matches no %[1]s, so %[3]q would be deleted. "+
					"It is neither read as a regular expression nor as a list: give one name for each entry, in which * stands for any text, or remove the entry", kind, text, name)
			}
			p.warnf("keep.%ss: %q matches no %[1]s, so it keeps nothing", kind, text)
		}
	}
	return nil
}

func (p *Plan) deletedNames(kind string) (names []string) {
	for _, c := range p.Changes {
		if c.Action == Delete && c.Kind == kind {
			names = append(names, c.Name)
		}
	}
	return names
}
