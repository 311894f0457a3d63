package mirror

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"

	"ottla/internal/acl"
	"ottla/internal/mirror/link"
)

const (
	// aclsPerChange limits the rights that one change creates, and the ACLs that it deletes.
	aclsPerChange = 3000
	// maxOwnACLs keeps the note of a mirror within a few megabytes.
	maxOwnACLs = 20_000
)

type aclSet map[acl.Binding]bool

func setOf(bindings []acl.Binding) aclSet {
	set := make(aclSet, len(bindings))
	for _, b := range bindings {
		set[b] = true
	}
	return set
}

// sorted has the rights before the denials.
func (s aclSet) sorted() []acl.Binding {
	return slices.SortedFunc(maps.Keys(s), func(a, b acl.Binding) int {
		return cmp.Or(cmp.Compare(b.Permission, a.Permission), cmp.Compare(a.Type, b.Type), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Pattern, b.Pattern),
			cmp.Compare(a.Principal, b.Principal), cmp.Compare(a.Host, b.Host), cmp.Compare(a.Operation, b.Operation))
	})
}

// including returns the ACLs of a set that include one.
func (s aclSet) including(b acl.Binding) (all []acl.Binding) {
	if s[b] {
		all = append(all, b)
	}
	stem, _ := b.Prefix()
	for length := range len(stem) + 1 {
		wider := b
		if wider.Name, wider.Pattern = stem[:length], acl.Prefixed; length == 0 {
			wider.Name, wider.Pattern = acl.Wildcard, acl.Literal
		}
		if s[wider] && wider != b {
			all = append(all, wider)
		}
	}
	return all
}

// aclPlan brings the ACLs here in line with the source's. It deletes only those that the mirror has
// created, or that the source has revoked since a reversal: a right that was revoked must not live on.
type aclPlan struct {
	scope        aclScope
	source, here aclSet
	// marked are the rights to topics that have their controller.CopiedACLID.
	marked aclSet
	// own and adopted are those of state. run changes them.
	own, adopted aclSet
	logins       Logins
	inSource     acl.Identity

	create, remove aclSet
	// obstacles and narrowed are by ACL. unsafe is set if a denial is among the obstacles, and more if another change must follow.
	obstacles, narrowed map[string]string
	unsafe, more        bool
}

func (p *aclPlan) run() {
	p.create, p.remove, p.obstacles, p.narrowed = aclSet{}, aclSet{}, map[string]string{}, map[string]string{}
	p.followAdopted()
	wanted, limit := p.wanted(), aclsPerChange
	if len(wanted) > maxOwnACLs {
		p.obstacles["of the source"] = fmt.Sprintf("limited to the copied topics, they come to %d ACLs, but a mirror keeps at most %d. "+
			"Select the topics with --topic 'PREFIX*', so that an ACL within that prefix stays one ACL", len(wanted), maxOwnACLs)
	}
	if p.unsafe || len(wanted) > maxOwnACLs {
		limit = 0
	}
	p.removeOthers(wanted, p.createMissing(wanted, limit))
}

func label(b acl.Binding) string { return "'" + b.String() + "'" }

func (p *aclPlan) followAdopted() {
	for b := range p.adopted {
		revoked := func(wider acl.Binding) bool { return !p.source[wider] && (p.adopted[wider] || p.own[wider]) }
		standing := slices.DeleteFunc(p.here.including(b), revoked)
		local := slices.IndexFunc(standing, func(wider acl.Binding) bool { return !p.source[wider] })
		switch {
		case p.source[b] && len(standing) > 0:
			continue
		case p.here[b]:
			p.own[b] = true // and is not wanted
		case local >= 0:
			p.obstacles[label(b)] = fmt.Sprintf("the source has deleted it, but %.300s here still has that effect. Delete that one here, or create this one there again", label(standing[local]))
			continue
		}
		delete(p.adopted, b)
	}
}

func (p *aclPlan) wanted() aclSet {
	wanted := aclSet{}
	for b := range p.source {
		if why, unsafe := p.logins.misses(b, &p.inSource); unsafe && p.scope.concerns(b) {
			p.obstacles[label(b)], p.unsafe = why, true
		} else if why != "" && p.scope.concerns(b) {
			p.narrowed[label(b)] = why
		}
		switch fault := p.scope.fault(b); {
		case p.adopted[b], fault != "" && !p.scope.concerns(b):
		case fault != "":
			p.obstacles[label(b)] = fault + ". Replace it in the source, or leave out --acls and create the ACLs here"
			p.unsafe = p.unsafe || b.Permission != acl.Allow
		case p.scope.opensTransactions(b):
			p.narrowed[label(b)] = "this cluster's own ACLs for transactional ids apply instead"
			if !p.hasLocalTransactions(b.Principal) {
				delete(p.narrowed, label(b))
				p.obstacles[label(b)] = "it would cover the transactional ids of other applications here. Allow this principal its own ids here with 'ottla acl allow'. " +
					"If this cluster has no other application, give --topic '*'"
				if p.own[b] { // release 0.4.0 has copied it, and the application needs it until then
					wanted[b] = true
				}
			}
		default:
			translated := p.scope.translate(b)
			if _, wide := b.Prefix(); wide && !slices.Contains(translated, b) && p.narrowed[label(b)] == "" {
				p.narrowed[label(b)] = "here it covers only what the mirror copies, and nothing that is created after the promotion under other names"
			}
			maps.Copy(wanted, setOf(translated))
		}
	}
	return wanted
}

func (p *aclPlan) hasLocalTransactions(principal string) bool {
	for b := range p.here {
		if b.Type == acl.TransactionalID && b.Permission == acl.Allow && b.Principal == principal && !p.own[b] {
			return true
		}
	}
	return false
}

// createMissing creates all denials, and up to so many rights. It returns those that must wait.
func (p *aclPlan) createMissing(wanted aclSet, limit int) (waiting []acl.Binding) {
	for _, b := range wanted.sorted() {
		switch {
		case p.here[b]:
		case b.Permission == acl.Allow && len(p.create) >= limit:
			waiting = append(waiting, b)
		default:
			p.create[b], p.own[b] = true, true
		}
	}
	p.more = limit > 0 && len(waiting) > 0
	return waiting
}

// removeOthers keeps a right until those that replace it exist, and the denials for as long.
func (p *aclPlan) removeOthers(wanted aclSet, waiting []acl.Binding) {
	needed := aclSet{}
	for _, b := range waiting {
		maps.Copy(needed, setOf(p.own.including(b)))
	}
	for _, b := range p.own.sorted() {
		switch {
		case wanted[b] || needed[b] || b.Permission == acl.Deny && (len(needed) > 0 || p.unsafe):
		case len(p.remove) == aclsPerChange:
			p.more = true
		default:
			p.remove[b] = true
			delete(p.own, b)
		}
	}
}

// adopt is for the old side of a reversal. Its ACLs stay as they are, and follow the revocations on the new side.
// But a standby takes back the rights that it had copied before the drill.
func (p *aclPlan) adopt() {
	takesBack := !p.scope.selectsForeign()
	for b := range p.source {
		if takesBack && p.marked[b] && !p.adopted[b] {
			p.own[b] = true
		}
		if !p.own[b] && len(p.here.including(b)) > 0 {
			p.adopted[b] = true
			continue
		}
		for _, narrowed := range p.scope.translate(b) {
			if p.here[narrowed] {
				p.own[narrowed] = true
			}
		}
	}
}

// closeForeign narrows the mirror's own rights that open a foreign topic or its groups. Unlike run, it needs no source.
func (p *aclPlan) closeForeign() {
	p.create, p.remove = aclSet{}, aclSet{}
	for _, b := range p.own.sorted() {
		opens := p.scope.opened(b) != "" || b.Type == acl.Group && !slices.Contains(p.scope.translate(b), b)
		if !p.here[b] || !opens || len(p.create) > maxOwnACLs { // the controller refuses that many
			continue
		}
		p.remove[b] = true
		delete(p.own, b)
		p.createMissing(setOf(p.scope.translate(b)), math.MaxInt)
	}
}

// localRights returns the link.ACLKey of those that have nothing to do with the source.
func (p *aclPlan) localRights() (keys []string) {
	adopting := aclSet{} // a reversal by release 0.4.0 does not set Link.Home
	for b := range p.adopted {
		maps.Copy(adopting, setOf(p.here.including(b)))
	}
	for b := range p.here {
		followed := p.own[b] || adopting[b] || p.remove[b] || p.marked[b] || len(p.source.including(b)) > 0
		if !followed && link.CopiesACLs(b.Type) && b.Permission == acl.Allow && !link.IsSaved(b.Name) {
			keys = append(keys, link.ACLKey(b))
		}
	}
	slices.Sort(keys)
	return keys[:min(len(keys), maxOwnACLs)]
}
