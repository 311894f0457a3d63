package acl

import (
	"cmp"
	"iter"
	"maps"
	"net/netip"
	"slices"
	"strings"
)

// index holds the bindings. It is immutable.
//
//  1. A hash map finds the rules of a principal. So the rules of others cost nothing.
//  2. Those rules are sorted by name. The wildcard is the empty prefix.
//  3. Each rule points to the nearest earlier rule that covers its name.
//  4. A binary search finds the last rule that does not sort after a name. All rules
//     that cover the name are on the chain that begins there. In a long list, a hash map
//     finds that rule if it has the very name.
//  5. A change makes a new index. It builds the rules of the changed principals again,
//     from all their bindings, and shares those of the others.
//
// Rejected: adding and removing single rules in place. Readers would need a lock, and a wrong
// removal would silently drop other ACLs (CVE-2024-27309).
type index struct {
	byPrincipal  map[string]*rights
	byGroup      map[string]*rights
	everyone     *rights
	groupDenials *rights // of all groups
	// patterns is empty without AllowIfNoACL.
	patterns [User + 1]patterns
}

// rights are the rules of one principal, by resource type. Nil has none.
type rights [User + 1]rules

func (r *rights) on(t ResourceType) rules {
	if r == nil {
		return rules{}
	}
	return r[t]
}

// rules are sorted and linked (steps 2 and 3).
type rules struct {
	sorted []rule
	byName map[string]*rule // nil if a binary search is as fast
}

// rule is a binding that is prepared for decisions.
type rule struct {
	name                    string
	prefix, anyHost, allows bool
	implied                 Operations
	next                    *rule
	network                 netip.Prefix
	binding                 *Binding
}

// with returns an index in which some principals have other bindings.
func (x *index) with(changed map[string][]Binding) *index {
	next := *x
	next.byPrincipal = make(map[string]*rights, len(changed))
	if len(x.byPrincipal) > 0 {
		next.byPrincipal = maps.Clone(x.byPrincipal)
	}
	groups := false
	for principal, bindings := range changed {
		delete(next.byPrincipal, principal)
		if len(bindings) > 0 {
			next.byPrincipal[principal] = newRights(bindings)
		}
		groups = groups || strings.HasPrefix(principal, GroupType)
	}
	next.everyone = next.byPrincipal[Everyone]
	if groups {
		next.findGroups()
	}
	return &next
}

func (x *index) findGroups() {
	x.byGroup, x.groupDenials = map[string]*rights{}, new(rights)
	var denials [User + 1][]rule
	for principal, own := range x.byPrincipal {
		group, ok := strings.CutPrefix(principal, GroupType)
		if !ok {
			continue
		}
		x.byGroup[group] = own
		for t := range own {
			for _, r := range own[t].sorted {
				if !r.allows {
					denials[t] = append(denials[t], r)
				}
			}
		}
	}
	for t, all := range denials {
		// The order of the map must not choose the binding that a verdict names.
		slices.SortStableFunc(all, func(a, b rule) int { return strings.Compare(a.binding.Principal, b.binding.Principal) })
		x.groupDenials[t] = link(all)
	}
}

// updatePatterns takes the patterns of the changed principals in old out, and puts their new ones in.
func (x *index) updatePatterns(old *index, changed map[string][]Binding) {
	for t := Topic; t <= User; t++ {
		var gone, added patterns
		for principal := range changed {
			gone.add(old.byPrincipal[principal].on(t))
			added.add(x.byPrincipal[principal].on(t))
		}
		x.patterns[t] = old.patterns[t].replace(gone, added)
	}
}

func newRights(bindings []Binding) *rights {
	var byType [User + 1][]rule
	for i := range bindings {
		if b := &bindings[i]; b.Type >= Topic && b.Type <= User {
			byType[b.Type] = append(byType[b.Type], newRule(b))
		}
	}
	own := new(rights)
	for t, all := range byType {
		own[t] = link(all)
	}
	return own
}

// of returns the rules for a type of resource that apply to a caller.
func (x *index) of(c *Caller, t ResourceType) iter.Seq[rules] {
	return func(yield func(rules) bool) {
		if yield(x.byPrincipal[c.Principal].on(t)) && yield(x.everyone.on(t)) && c.Groups != "" {
			x.ofGroups(c.Groups, t, yield)
		}
	}
}

// ofGroups includes Group:*, which is whoever is in some group.
func (x *index) ofGroups(groups Groups, t ResourceType, yield func(rules) bool) {
	if groups.Incomplete() && !yield(x.groupDenials.on(t)) {
		return
	}
	if groups != UnknownGroups && !yield(x.byGroup[Wildcard].on(t)) {
		return
	}
	for name := range groups.Names() {
		if !yield(x.byGroup[name].on(t)) {
			return
		}
	}
}

func comparePatterns(a, b rule) int {
	return cmp.Or(strings.Compare(a.name, b.name), cmp.Compare(a.binding.Pattern, b.binding.Pattern))
}

func newRule(b *Binding) rule {
	r := rule{
		name: b.Name, prefix: b.Pattern == Prefixed, anyHost: b.Host == Wildcard,
		allows: b.Permission == Allow, implied: b.operations(), binding: b,
	}
	if !r.prefix && r.name == Wildcard {
		r.name, r.prefix = "", true
	}
	if !r.anyHost {
		r.network = Network(b.Host)
	}
	return r
}

// link is steps 2 and 3. It changes the list.
func link(sorted []rule) rules {
	slices.SortStableFunc(sorted, comparePatterns)
	var previous *rule
	for i := range sorted {
		sorted[i].next, previous = previous.covering(sorted[i].name), &sorted[i]
	}
	list := rules{sorted: sorted}
	if len(sorted) > 16 {
		list.byName = make(map[string]*rule, len(sorted))
		for i := range sorted {
			list.byName[sorted[i].name] = &sorted[i]
		}
	}
	return list
}

// find returns the first rule of step 4 that covers a name, or nil.
func (list rules) find(name string) *rule {
	var last *rule
	if list.byName != nil {
		if last = list.byName[name]; last != nil {
			return last
		}
	}
	for set := list.sorted; len(set) > 0; {
		if half := len(set) / 2; set[half].name <= name {
			last, set = &set[half], set[half+1:]
		} else {
			set = set[:half]
		}
	}
	return last.covering(name)
}

// covering returns the first rule of a chain that covers a name, or nil.
func (r *rule) covering(name string) *rule {
	for ; r != nil; r = r.next {
		if (r.prefix || len(r.name) == len(name)) && strings.HasPrefix(name, r.name) {
			break
		}
	}
	return r
}

// search collects the bindings that apply to one operation of one caller.
type search struct {
	host      netip.Addr
	operation Operations
	// onlyPrefixes skips the rules of literal names.
	onlyPrefixes bool
	allow, deny  *Binding
}

func (s *search) visitAll(x *index, c *Caller, t ResourceType, name string) {
	for set := range x.of(c, t) {
		s.visit(set, name)
	}
}

func (s *search) visit(set rules, name string) {
	for r := set.find(name); r != nil; r = r.next.covering(name) {
		switch {
		case s.onlyPrefixes && !r.prefix, !s.applies(r):
		case r.allows:
			s.allow = r.binding
		default:
			s.deny = r.binding
		}
	}
}

func (s *search) applies(r *rule) bool {
	return r.implied&s.operation != 0 && (r.anyHost || r.network.Contains(canonical(s.host)))
}
