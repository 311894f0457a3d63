package mirror

import (
	"slices"
	"strings"

	"ottla/internal/acl"
	"ottla/internal/config"
	"ottla/internal/mirror/link"
	"ottla/internal/pattern"
)

// aclScope translates the source's ACLs, so that they give no right to what others have in this cluster.
type aclScope struct {
	topics, groups namespace
	// selection are the patterns of the mirror's topics. foreign are the topics here that it does not copy, sorted.
	selection, foreign []string
	// namesGroups is set if the operator has chosen groups. shared is set if the cluster seems to have other applications.
	namesGroups, shared bool
}

// namespace has the resources that belong to a mirror. names are sorted.
type namespace struct{ prefixes, names []string }

// newACLScope takes the topics that a change adds to the mirror, and those that it adds beside it.
func newACLScope(v view, added, others []string) aclScope {
	copied := slices.DeleteFunc(slices.Clone(v.names), func(name string) bool { return v.phase(name) == "" })
	copied = slices.Compact(slices.Sorted(slices.Values(append(copied, added...))))
	all := slices.Clone(others)
	for t := range v.img.Topics() {
		all = append(all, t.Name)
	}
	foreign := slices.DeleteFunc(all, func(name string) bool {
		_, own := slices.BinarySearch(copied, name)
		return own || link.IsSaved(name) || config.IsInternal(name) && name != config.SchemasTopic // a saved topic has the rights of its original
	})
	slices.Sort(foreign)
	return scopeOf(v, copied, foreign)
}

// scopeOf gives a mirror a prefix only if the operator has selected it, and nobody else has a topic there.
func scopeOf(v view, copied, foreign []string) aclScope {
	s := aclScope{selection: v.Topics, foreign: foreign, namesGroups: len(v.Groups) > 0}
	s.shared = len(foreign) > 0 && !slices.Contains(v.Topics, "*")
	prefixes := prefixesOf(v.Topics)
	if len(v.Topics) == 0 { // all are selected
		prefixes = []string{""}
	}
	s.topics = namespace{slices.DeleteFunc(prefixes, s.hasForeign), copied}
	s.groups = namespace{prefixesOf(v.Groups), v.namedGroups()}
	return s
}

func prefixesOf(patterns []string) (prefixes []string) {
	for _, text := range patterns {
		if prefix, open := strings.CutSuffix(text, "*"); open && pattern.IsName(prefix) {
			prefixes = append(prefixes, prefix)
		}
	}
	return prefixes
}

func (s aclScope) hasForeign(prefix string) bool {
	return slices.ContainsFunc(s.foreign, func(name string) bool { return strings.HasPrefix(name, prefix) })
}

// selectsForeign tells whether the patterns match a foreign topic. The mirror's application may have created it here.
func (s aclScope) selectsForeign() bool {
	return slices.ContainsFunc(s.foreign, func(name string) bool { return len(s.selection) == 0 || pattern.MatchAnyName(s.selection, name) })
}

func allowsTopics(b acl.Binding) bool { return b.Type == acl.Topic && b.Permission == acl.Allow }

// opened returns the first foreign topic to which an ACL gives a right, or "".
func (s aclScope) opened(b acl.Binding) string {
	stem, _ := b.Prefix()
	if i, _ := slices.BinarySearch(s.foreign, stem); allowsTopics(b) && i < len(s.foreign) && b.Covers(s.foreign[i]) {
		return s.foreign[i]
	}
	return ""
}

// narrow returns ACLs that have the effect of one within the namespace, and none outside it.
func (n namespace) narrow(b acl.Binding) (narrowed []acl.Binding) {
	stem, wide := b.Prefix()
	under := func(name string) bool {
		return slices.ContainsFunc(n.prefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
	}
	first, named := slices.BinarySearch(n.names, stem)
	if under(stem) || named && !wide {
		return []acl.Binding{b}
	} else if !wide {
		return nil
	}
	for _, prefix := range n.prefixes {
		if b.Name, b.Pattern = prefix, acl.Prefixed; strings.HasPrefix(prefix, stem) {
			narrowed = append(narrowed, b)
		}
	}
	for _, name := range n.names[first:] {
		if !strings.HasPrefix(name, stem) {
			break
		}
		if b.Name, b.Pattern = name, acl.Literal; !under(name) && name != acl.Wildcard { // a group may have that name
			narrowed = append(narrowed, b)
		}
	}
	return narrowed
}

// translate returns what an ACL of the source becomes here. A denial stays whole unless it would hit a foreign topic.
// Then it is narrowed like the rights, so it still covers each that is copied.
func (s aclScope) translate(b acl.Binding) []acl.Binding {
	stem, wide := b.Prefix()
	allows := b.Permission == acl.Allow
	switch {
	case b.Type == acl.Topic && (allows || wide && s.hasForeign(stem) || slices.Contains(s.foreign, stem)):
		return s.topics.narrow(b)
	case b.Type == acl.Group && allows && wide && (s.namesGroups || s.shared && stem == ""):
		return s.groups.narrow(b)
	}
	return []acl.Binding{b}
}

// opensTransactions tells whether an ACL would let its principal fence the producers of other applications.
// It cannot be narrowed: nobody knows the ids that an application will use.
func (s aclScope) opensTransactions(b acl.Binding) bool {
	return s.shared && b.Type == acl.TransactionalID && b.Permission == acl.Allow && b.Pattern == acl.Literal && b.Name == acl.Wildcard
}

// fault says why an ACL cannot be translated, or is empty.
func (s aclScope) fault(b acl.Binding) string {
	if err := b.Check(); err != nil {
		return "it is not valid here: " + err.Error()
	}
	wildcard := strings.Contains(b.Name, "*") || b.Type == acl.Topic && strings.Contains(b.Name, "?")
	if wildcard && (b.Name != acl.Wildcard || b.Pattern != acl.Literal) {
		return "a wildcard inside a name matches nothing here"
	}
	return ""
}

// concerns tells whether an ACL may be about something that the mirror selects, whatever its wildcards mean.
func (s aclScope) concerns(b acl.Binding) bool {
	stemOf := func(text string) string { return text[:strings.IndexAny(text+"*", `*?[\`)] }
	overlaps := func(text string) bool {
		return strings.HasPrefix(stemOf(text), stemOf(b.Name)) || strings.HasPrefix(stemOf(b.Name), stemOf(text))
	}
	return b.Type != acl.Topic || len(s.selection) == 0 || slices.ContainsFunc(s.selection, overlaps) || slices.ContainsFunc(s.topics.names, overlaps)
}
