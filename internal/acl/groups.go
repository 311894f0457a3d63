package acl

import (
	"iter"
	"slices"
	"strings"
)

// GroupType begins the principal of an ACL for the members of a group.
const GroupType = "Group:"

// Groups are the groups that an identity provider has named for a user. The zero value has none.
//
// It is a string so that a Caller can be compared and copied without an allocation.
// A zero byte ends each name. The empty name, which sorts first, marks an incomplete list.
// Nodes send and store this form.
type Groups string

// UnknownGroups is a list of which nothing is known. It gets the denials of all groups, and no right.
const UnknownGroups Groups = endOfName

const endOfName = "\x00"

// NewGroups returns the groups with these names. A name with a zero byte makes the list incomplete.
func NewGroups(names ...string) Groups {
	var list strings.Builder
	incomplete := false
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		switch {
		case strings.Contains(name, endOfName):
			incomplete = true
		case name != "":
			list.WriteString(name + endOfName)
		}
	}
	if incomplete {
		return Groups(list.String()).AndUnknown()
	}
	return Groups(list.String())
}

// AndUnknown marks the list as incomplete.
func (g Groups) AndUnknown() Groups {
	if g.Incomplete() {
		return g
	}
	return UnknownGroups + g
}

// Incomplete reports whether the user may be in other groups too.
func (g Groups) Incomplete() bool { return strings.HasPrefix(string(g), endOfName) }

// Names returns the known groups in their order, without GroupType.
func (g Groups) Names() iter.Seq[string] {
	return func(yield func(string) bool) {
		for name := range strings.SplitSeq(string(g), endOfName) {
			if name != "" && !yield(name) {
				return
			}
		}
	}
}

// Group returns the name of the group for which a binding is, if it is for one.
func (b Binding) Group() (name string, ok bool) { return strings.CutPrefix(b.Principal, GroupType) }

// WhyNobody says why no login can match a binding, or returns "". groups tells whether logins have any.
func (b Binding) WhyNobody(groups bool) string {
	kind, name, _ := strings.Cut(b.Principal, ":")
	switch {
	case kind != "User" && kind != "Group":
		return "the principal of a login begins with User:, and the principal of a group with Group:"
	case kind == "Group" && !groups:
		return "nobody has groups, because no broker has ottla.oauthbearer.groups.claim.name"
	case name == "":
		return "the principal has no name"
	case name != Wildcard && strings.HasSuffix(name, "*"):
		return "a principal is no pattern"
	case !ValidHost(b.Host):
		return "the host is neither an IP address nor a network"
	}
	return ""
}

// NamesNoTopic reports whether a binding is for topics, and has a character that no topic has in its name.
// These bindings also cover the subjects of the schema registry, whose names have slashes for imports and colons for contexts.
func (b Binding) NamesNoTopic() bool {
	const legal = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-" + "/:"
	return b.Type == Topic && b.Name != Wildcard && (b.Name == "" || strings.Trim(b.Name, legal) != "")
}
