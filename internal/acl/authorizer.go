package acl

import (
	"cmp"
	"iter"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
)

// Authorizer decides requests by the ACLs of the cluster.
//
//  1. A super user may do everything, also before Load.
//  2. Before Load everybody else may do nothing.
//  3. The bindings of a resource are those of its name, of the wildcard, and of
//     the prefixes of its name. If one of them denies, the answer is no.
//     Otherwise, if one allows, it is yes. Those of the caller's groups count as its own.
//  4. AllowIfNoACL decides for a resource without any binding, for any principal.
//  5. If nothing has decided, a group or transactional id of Ottla's commands counts as the name behind its prefix.
//  6. To read or delete a saved topic, the caller also needs that right to its original. So a revocation covers both.
//
// A decision takes no lock and allocates nothing. A nil Authorizer allows
// everything. Any goroutine may call the methods. The fields must not change
// after the first call.
type Authorizer struct {
	// SuperUsers is super.users. Principals are compared as text.
	SuperUsers []string
	// AllowIfNoACL is allow.everyone.if.no.acl.found.
	AllowIfNoACL bool
	// Audit gets every decision of Authorize; it may be nil. It must not wait, and
	// it must copy the strings that it keeps.
	Audit func(Decision)

	index atomic.Pointer[index]
	loads atomic.Uint64 // counts after the index has changed
}

// Caller is who makes a request.
type Caller struct {
	// Principal is type:name, such as User:alice.
	Principal string
	Groups    Groups
	Host      netip.Addr
	// Request names the API, for the audit log.
	Request string
}

// OwnCaller is a node as a client of its cluster.
func OwnCaller() Caller { return Caller{Principal: Internal, Host: netip.IPv6Loopback()} }

// Decision is an entry of the audit log.
type Decision struct {
	Caller
	Operation Operation
	Type      ResourceType
	Name      string
	Verdict
}

// Verdict is an answer and its reason.
type Verdict struct {
	Allowed bool
	// Rule is SuperUser, NotLoaded, MatchingAcl, DefaultAllow or DefaultDeny.
	Rule string
	// ACL is the binding of the rule MatchingAcl, otherwise nil.
	ACL *Binding
}

// Load replaces all ACLs, as Update does.
func (a *Authorizer) Load(bindings iter.Seq[Binding]) {
	all := map[string][]Binding{}
	for b := range bindings {
		all[b.Principal] = append(all[b.Principal], b)
	}
	a.store(new(index), all)
}

// Update replaces all ACLs of some principals, and keeps the lists. A concurrent decision sees all old
// or all new ones. The first call counts as Load. Only one goroutine at a time may call the two.
func (a *Authorizer) Update(byPrincipal map[string][]Binding) {
	a.store(cmp.Or(a.index.Load(), new(index)), byPrincipal)
}

func (a *Authorizer) store(old *index, changed map[string][]Binding) {
	next := old.with(changed)
	if a.AllowIfNoACL {
		next.updatePatterns(old, changed)
	}
	a.index.Store(next)
	a.loads.Add(1)
}

// Loaded reports whether Load has run.
func (a *Authorizer) Loaded() bool { return a.index.Load() != nil }

// Authorize decides an operation that the caller has asked for, and reports it
// to Audit.
func (a *Authorizer) Authorize(c Caller, op Operation, t ResourceType, name string) bool {
	if a == nil {
		return true
	}
	v := a.decide(&c, op, t, name)
	if a.Audit != nil {
		a.Audit(Decision{c, op, t, name, v})
	}
	return v.Allowed
}

// Memo is the last decision on one connection. A producer or a consumer mostly asks for
// the same right again. The zero value is empty. One goroutine at a time may use a Memo,
// always with the same Authorizer.
type Memo struct {
	loads uint64
	last  Decision // without its Name, which may alias a request
	name  []byte
}

// maxMemoName is the length of the longest topic name.
const maxMemoName = 249

// AuthorizeWith is Authorize. It repeats the verdict in m if neither the question nor
// the ACLs have changed. a must not be nil.
func (a *Authorizer) AuthorizeWith(m *Memo, c *Caller, op Operation, t ResourceType, name string) bool {
	if len(name) > maxMemoName {
		return a.Authorize(*c, op, t, name)
	}
	d, loads := &m.last, a.loads.Load()
	if m.loads != loads || d.Operation != op || d.Type != t || string(m.name) != name || d.Caller != *c {
		d.Caller, d.Operation, d.Type, d.Verdict = *c, op, t, a.decide(c, op, t, name)
		m.loads, m.name = loads, append(m.name[:0], name...)
	}
	if a.Audit != nil {
		a.Audit(Decision{d.Caller, op, t, name, d.Verdict})
	}
	return d.Allowed
}

// Probe is Authorize without the audit log. It is for filtering a list, and for a
// right that has an alternative.
func (a *Authorizer) Probe(c Caller, op Operation, t ResourceType, name string) bool {
	return a == nil || a.decide(&c, op, t, name).Allowed
}

// Explain is Probe with the reason. a must not be nil.
func (a *Authorizer) Explain(c Caller, op Operation, t ResourceType, name string) Verdict {
	return a.decide(&c, op, t, name)
}

// IsSuperUser reports whether a principal may do everything. a must not be nil.
func (a *Authorizer) IsSuperUser(principal string) bool {
	return principal == Internal || slices.Contains(a.SuperUsers, principal)
}

func (a *Authorizer) decide(c *Caller, op Operation, t ResourceType, name string) Verdict {
	if a.IsSuperUser(c.Principal) {
		return Verdict{Allowed: true, Rule: "SuperUser"}
	}
	x := a.index.Load()
	if x == nil {
		return Verdict{Rule: "NotLoaded"}
	}
	v := a.decideByACLs(x, c, op, t, name)
	if original, isSaved := SavedFrom(name); isSaved && v.Allowed && t == Topic && (op == Read || op == Delete) {
		return a.decideByACLs(x, c, op, t, original)
	}
	if v.Allowed || v.ACL != nil || t != Group && t != TransactionalID {
		return v
	}
	for _, prefix := range [...]string{RedrivePrefix, DelayStartPrefix} {
		if own, found := strings.CutPrefix(name, prefix); found {
			if derived := a.decideByACLs(x, c, op, t, own); derived.ACL != nil {
				return derived
			}
		}
	}
	return v
}

// The prefixes of step 5. So a team can run these commands with rights on its own names.
const (
	// RedrivePrefix begins the group that has the progress of a group's redrives, and their transactional ids.
	RedrivePrefix = "ottla-redrive-"
	// DelayStartPrefix begins the transactional id of 'ottla delay start'. The name of the delay topic follows.
	DelayStartPrefix = "ottla-delay-start-"
)

func (a *Authorizer) decideByACLs(x *index, c *Caller, op Operation, t ResourceType, name string) Verdict {
	s := search{host: c.Host, operation: 1 << op}
	s.visitAll(x, c, t, name)
	switch {
	case s.deny != nil:
		return Verdict{Rule: "MatchingAcl", ACL: s.deny}
	case s.allow != nil:
		return Verdict{Allowed: true, Rule: "MatchingAcl", ACL: s.allow}
	case a.AllowIfNoACL && !x.patterns[t].covers(name):
		return Verdict{Allowed: true, Rule: "DefaultAllow"}
	}
	return Verdict{Rule: "DefaultDeny"}
}

// Operations returns the Supported operations that the caller may do with a
// resource.
func (a *Authorizer) Operations(c Caller, t ResourceType, name string) Operations {
	allowed := Supported(t)
	for op := Read; a != nil && op <= TwoPhaseCommit; op++ {
		if allowed&(1<<op) != 0 && !a.Probe(c, op, t, name) {
			allowed &^= 1 << op
		}
	}
	return allowed
}

// ProbeAny reports whether the caller may do an operation with at least one
// possible resource of a type (KIP-679). Its cost grows with the number of the
// caller's own bindings.
func (a *Authorizer) ProbeAny(c Caller, op Operation, t ResourceType) bool {
	// No binding has the empty name, so only wildcards and the default decide it.
	if a.Probe(c, op, t, "") {
		return true
	}
	x := a.index.Load()
	if x == nil {
		return false
	}
	for set := range x.of(&c, t) {
		for _, r := range set.sorted {
			// A literal denial cannot cover a whole prefix.
			s := search{host: c.Host, operation: 1 << op, onlyPrefixes: r.prefix}
			if !r.allows || !s.applies(&r) {
				continue
			}
			s.visitAll(x, &c, t, r.name)
			if s.deny == nil {
				return true
			}
		}
	}
	return false
}
