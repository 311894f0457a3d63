package acl

import (
	"fmt"
	"slices"
	"strings"
)

// PersonPrefix begins the principal of whoever has used single sign-on. A node that
// has it gives such a principal to no other login.
//
// Rejected: refusing the names of known users. A user can be created later, and no
// list has all certificates.
const PersonPrefix = "User:sso/"

// ForPerson reports whether a binding names a person of single sign-on.
func (b Binding) ForPerson() bool { return strings.HasPrefix(b.Principal, PersonPrefix) }

// Identity is what a broker tells a caller about that caller.
type Identity struct {
	Principal string   `json:"principal"`
	Groups    []string `json:"groups"`
	// GroupsUnknown explains to the caller why Groups may be incomplete. It is empty if they are complete.
	GroupsUnknown string `json:"groups_unknown,omitempty"`
	SuperUser     bool   `json:"super_user,omitempty"`
	// Unrestricted means that the broker has no authorizer.
	Unrestricted bool `json:"unrestricted,omitempty"`
	// AllowIfNoACL is allow.everyone.if.no.acl.found.
	AllowIfNoACL bool `json:"allow_if_no_acl,omitempty"`
	// ACLs are those that apply to the caller. HiddenACLs counts further ones: denials that
	// would reveal a name that the caller may not see, and all beyond maxOwnACLs.
	ACLs       []Binding `json:"acls,omitempty"`
	HiddenACLs int       `json:"hidden_acls,omitempty"`
	// GroupsClaim is the claim from which the broker reads groups.
	GroupsClaim string `json:"groups_claim,omitempty"`
	// People is nil if the broker has no single sign-on.
	People *People `json:"people,omitempty"`
}

const maxOwnACLs = 1000

// Identify returns all of an Identity that the authorizer knows.
func (a *Authorizer) Identify(c Caller) *Identity {
	who := &Identity{Principal: c.Principal, Groups: slices.AppendSeq([]string{}, c.Groups.Names()), Unrestricted: a == nil}
	if a == nil {
		return who
	}
	who.SuperUser, who.AllowIfNoACL = a.IsSuperUser(c.Principal), a.AllowIfNoACL
	if who.SuperUser || !a.Loaded() {
		return who
	}
	seesAll := a.Probe(c, Describe, Cluster, ClusterName)
	for _, b := range a.index.Load().applyingTo(&c) {
		if len(who.ACLs) < maxOwnACLs && (seesAll || b.Permission == Allow || a.Probe(c, Describe, b.Type, b.Name)) {
			who.ACLs = append(who.ACLs, *b)
		} else {
			who.HiddenACLs++
		}
	}
	return who
}

func (x *index) applyingTo(c *Caller) (all []*Binding) {
	s, seen := search{host: c.Host, operation: ^Operations(0)}, map[*Binding]bool{}
	for t := Topic; t <= User; t++ {
		for set := range x.of(c, t) {
			for _, r := range set.sorted {
				if s.applies(&r) && !seen[r.binding] {
					all, seen[r.binding] = append(all, r.binding), true
				}
			}
		}
	}
	return all
}

// People are the settings that decide which principal and groups a person gets.
type People struct {
	Issuer    string `json:"issuer"`
	NameClaim string `json:"name_claim"`
	// Both lists are sorted.
	GroupsSources []string `json:"groups_sources"`
	OtherClients  []string `json:"other_clients"`
}

// WhyNotAs says why a person could get another principal here than in a mirror's source, or
// returns "". p is nil without single sign-on, and source is nil if the source does not tell.
func (p *People) WhyNotAs(source *People, takesTokens bool) string {
	switch {
	case p == nil:
		return "these brokers have no single sign-on"
	case source == nil:
		return ""
	case p.NameClaim != source.NameClaim:
		return fmt.Sprintf("ottla.sso.name.claim is %.100s here and %.100s in the source", p.NameClaim, source.NameClaim)
	}
	for _, id := range source.OtherClients {
		if takesTokens && !slices.Contains(p.OtherClients, id) {
			return fmt.Sprintf("ottla.sso.other.client.ids lacks %.100s here", id)
		}
	}
	return ""
}
