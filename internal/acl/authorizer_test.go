package acl

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"
)

// naive is the rule as Kafka's documentation states it.
func naive(all []Binding, open bool, c Caller, op Operation, t ResourceType, name string) bool {
	implies := [...]Operation{Read: Describe, Write: Describe, Delete: Describe, Alter: Describe, AlterConfigs: DescribeConfigs}
	allowed := false
	for i := range all {
		b := &all[i]
		if b.Type != t || b.Pattern == Literal && b.Name != name && b.Name != "*" || b.Pattern == Prefixed && !strings.HasPrefix(name, b.Name) {
			continue
		}
		open = false
		if b.Principal != c.Principal && b.Principal != "User:*" || b.Host != "*" && b.Host != c.Host.String() {
			continue
		}
		exact := b.Operation == op || b.Operation == All
		if b.Permission == Deny && exact {
			return false
		}
		allowed = allowed || b.Permission == Allow && (exact || implies[b.Operation] == op)
	}
	return allowed || open
}

func pick[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

// randomBinding draws from so few names that bindings overlap.
func randomBinding(r *rand.Rand, size int) Binding {
	b := Binding{
		Type: pick(r, Topic, Group), Name: fmt.Sprintf("%b", r.IntN(size+4)), Pattern: pick(r, Literal, Prefixed), Principal: fmt.Sprint("User:", r.IntN(2+size/2000)),
		Host: pick(r, "*", "*", "10.0.0.1"), Operation: All + Operation(r.IntN(10)), Permission: pick(r, Allow, Allow, Deny),
	}
	if r.IntN(size+4) == 0 {
		b.Name = "*"
	}
	if r.IntN(8) == 0 {
		b.Principal = "User:*"
	}
	return b
}

// changedPrincipals is the argument of Update.
func changedPrincipals(old, all []Binding) map[string][]Binding {
	before, after := map[string][]Binding{}, map[string][]Binding{}
	for _, b := range old {
		before[b.Principal], after[b.Principal] = append(before[b.Principal], b), nil
	}
	for _, b := range all {
		after[b.Principal] = append(after[b.Principal], b)
	}
	maps.DeleteFunc(after, func(principal string, own []Binding) bool { return slices.Equal(own, before[principal]) })
	return after
}

// TestModel creates and deletes ACLs at random and compares decisions with naive.
func TestModel(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for _, size := range []int{3, 30, 10_000} {
		var all []Binding
		both := [2]Authorizer{{AllowIfNoACL: true}, {}}
		answers := map[bool]int{}
		for round := range 4 + 600/size {
			f := Filter{Type: Any, Name: new(randomBinding(r, size).Name), Pattern: pick(r, Any, Match, Literal), Operation: Any, Permission: pick(r, Any, Deny)}
			old := slices.Clone(all)
			for all = slices.DeleteFunc(all, func(b Binding) bool { return f.Matches(&b) }); len(all) < size; {
				all = append(all, randomBinding(r, size))
			}
			both[0].Update(changedPrincipals(old, all))
			both[1].Update(changedPrincipals(old, all))
			a := &both[round%2]
			for range 200 {
				q := randomBinding(r, size)
				c, op := Caller{Principal: q.Principal, Host: netip.MustParseAddr(pick(r, "10.0.0.1", "::1"))}, max(q.Operation, Read)
				may := func(name string) bool { return naive(all, a.AllowIfNoACL, c, op, q.Type, name) }
				got := a.Authorize(c, op, q.Type, q.Name)
				answers[got]++
				if got != may(q.Name) {
					t.Fatalf("%d ACLs, round %d: %v on %s by %+v is %t", size, round, op, q.Name, c, got)
				}
				if size < 100 && a.ProbeAny(c, op, q.Type) != (may("z") || slices.ContainsFunc(all, func(b Binding) bool { return may(b.Name) || may(b.Name+"z") })) {
					t.Fatalf("ProbeAny is wrong: %v on %v by %+v with %v", op, q.Type, c, all)
				}
			}
		}
		if min(answers[true], answers[false]) < 50 {
			t.Errorf("%d ACLs: the answers are one-sided: %v", size, answers)
		}
	}
}

// TestMemo changes one part of the question at a time, or the ACLs, or nothing.
func TestMemo(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	var memo Memo
	var audited []Decision
	a := &Authorizer{Audit: func(d Decision) { audited = append(audited, d) }}
	c, op, kind, name := Caller{}, Read, Topic, ""
	for range 5000 {
		q := randomBinding(r, 0)
		pick(r, func() {}, func() { c.Principal = q.Principal }, func() { c.Host = netip.MustParseAddr(pick(r, "10.0.0.1", "::1")) },
			func() { op = max(q.Operation, Read) }, func() { kind = q.Type }, func() { name = q.Name },
			func() {
				a.Load(slices.Values([]Binding{q, {kind, name, Literal, c.Principal, q.Host, op, q.Permission}}))
			})()
		audited = nil
		if a.AuthorizeWith(&memo, &c, op, kind, name) != a.Authorize(c, op, kind, name) || audited[0] != audited[1] {
			t.Fatalf("with and without the memo: %+v", audited)
		}
	}
}

func TestBeforeLoad(t *testing.T) {
	a := &Authorizer{SuperUsers: []string{"User:root", Everyone}, AllowIfNoACL: true}
	for principal, want := range map[string]bool{"User:root": true, Internal: true, "User:a": false} {
		if c := (Caller{Principal: principal}); a.Authorize(c, Read, Topic, "t") != want || a.ProbeAny(c, Read, Topic) != want {
			t.Errorf("%s: not %t", principal, want)
		}
	}
}

func TestFormsOfAnAddress(t *testing.T) {
	for written, peer := range map[string]string{"0:0:0:0:0:0:0:1": "::1", "10.0.0.1": "::ffff:10.0.0.1", "fe80::1": "fe80::1%eth0", "localhost": ""} {
		a := new(Authorizer)
		a.Load(slices.Values([]Binding{{Topic, "t", Literal, Everyone, written, Read, Allow}}))
		host, err := netip.ParseAddr(peer)
		if a.Authorize(Caller{Host: host}, Read, Topic, "t") != (err == nil) {
			t.Errorf("%q and %q", written, peer)
		}
	}
}

// tenThousand has principals on their own topics, on prefixes, and on all topics.
func tenThousand() (*Authorizer, []Binding) {
	all := make([]Binding, 10_000)
	for i := range all {
		all[i] = Binding{Topic, fmt.Sprintf("team-%d.orders", i), Literal, fmt.Sprint("User:service-", i), "*", Read, Allow}
		if i%5 == 0 {
			all[i].Name, all[i].Pattern = fmt.Sprintf("team-%d.", i), Prefixed
		} else if i%100 == 1 {
			all[i].Name = "*"
		}
	}
	a := &Authorizer{SuperUsers: []string{"User:admin"}, Audit: func(Decision) {}}
	a.Load(slices.Values(all))
	return a, all
}

func TestUpdateKeepsTheRulesOfOtherPrincipals(t *testing.T) {
	a, all := tenThousand()
	rulesOf := func(b Binding) *rights { return a.index.Load().byPrincipal[b.Principal] }
	kept := rulesOf(all[7])
	a.Update(map[string][]Binding{all[8].Principal: nil})
	if rulesOf(all[7]) != kept || rulesOf(all[8]) != nil {
		t.Error("the update has built the rules of another principal again, or kept its own")
	}
}

func TestUpdateOfOneGroupKeepsTheDenialsOfTheOthers(t *testing.T) {
	var a Authorizer
	denial := func(group, topic string) []Binding { return []Binding{{Topic, topic, Literal, group, "*", Read, Deny}} }
	a.Update(map[string][]Binding{Everyone: {{Topic, "*", Literal, Everyone, "*", Read, Allow}}, "Group:a": denial("Group:a", "a"), "Group:b": denial("Group:b", "b")})
	a.Update(map[string][]Binding{"Group:a": nil, "Group:c": denial("Group:c", "c")})
	for topic, want := range map[string]bool{"a": true, "b": false, "c": false} {
		if got := a.Probe(Caller{Principal: "User:x", Groups: UnknownGroups}, Read, Topic, topic); got != want {
			t.Errorf("a user with unknown groups may read %s: %t", topic, got)
		}
	}
}

func TestDecisionAllocatesNothing(t *testing.T) {
	a, all := tenThousand()
	if n := testing.AllocsPerRun(100, func() { a.Authorize(Caller{Principal: all[7].Principal}, Read, Topic, all[7].Name) }); n > 0 {
		t.Errorf("%v allocations", n)
	}
}

// BenchmarkAuthorize asks for all of 10,000 ACLs in turn, or always for the same.
func BenchmarkAuthorize(b *testing.B) {
	a, all := tenThousand()
	run := func(name string, asked []Binding) {
		asked = slices.Clone(asked)
		for i := range asked { // strings at the same address would compare faster
			asked[i].Principal, asked[i].Name = strings.Clone(asked[i].Principal), strings.Clone(asked[i].Name)
		}
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			var memo Memo
			for i := 0; b.Loop(); i++ {
				if i == len(asked) {
					i = 0
				}
				a.AuthorizeWith(&memo, &Caller{Principal: asked[i].Principal}, Read, Topic, asked[i].Name)
			}
		})
	}
	run("spread", all)
	run("hot", all[7777:7778])
	for i := range all {
		all[i].Principal, all[i].Name = "User:one", fmt.Sprintf("team-%d.orders", i)
	}
	a.Load(slices.Values(all))
	run("all of one user", all)
}
