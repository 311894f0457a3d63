package mirror

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"ottla/internal/acl"
)

// acls reads words such as +topic:name and -group:prefix%, for one principal.
func acls(text string) aclSet {
	set := aclSet{}
	for _, word := range strings.Fields(text) {
		kind, name, _ := strings.Cut(word[1:], ":")
		b := acl.Binding{Name: name, Pattern: acl.Literal, Principal: "User:ann", Host: acl.Wildcard, Operation: acl.All, Permission: acl.Allow}
		b.Type = map[string]acl.ResourceType{"topic": acl.Topic, "group": acl.Group, "txn": acl.TransactionalID}[kind]
		if prefix, is := strings.CutSuffix(name, "%"); is {
			b.Name, b.Pattern = prefix, acl.Prefixed
		}
		if word[0] == '-' {
			b.Permission = acl.Deny
		}
		set[b] = true
	}
	return set
}

// apply runs the plan until it is done.
func (p *aclPlan) apply(each func()) {
	for p.more = true; p.more; each() {
		p.run()
		maps.Copy(p.here, p.create)
		maps.DeleteFunc(p.here, func(b acl.Binding, _ bool) bool { return p.remove[b] })
	}
}

func TestACLsAreTranslated(t *testing.T) {
	for _, c := range []struct {
		topics, groups, foreign    string
		source, local, old, want   string
		reversed, obstacle, unsafe bool
	}{
		{foreign: "b", source: "+topic:* +topic:b", want: "+topic:a.1 +topic:a.2"},
		{source: "+topic:* +topic:b", want: "+topic:* +topic:b"},
		{topics: "a.*", source: "+topic:* +topic:a.x% +topic:a.3 +topic:b%", want: "+topic:a.% +topic:a.x% +topic:a.3"},
		{topics: "a.*", foreign: "a.theirs", source: "+topic:a% +topic:a.theirs", want: "+topic:a.1 +topic:a.2"},
		{topics: "*", source: "+topic:* +group:* +txn:*", want: "+topic:* +group:* +txn:*"},
		{source: "-topic:* -topic:c", want: "-topic:* -topic:c"},
		{topics: "a.*", foreign: "b", source: "-topic:* -topic:b -group:* -txn:*", want: "-topic:a.% -group:* -txn:*"},
		{foreign: "b", source: "+group:* +group:app%", want: "+group:g +group:app%"},
		{groups: "x* y", source: "+group:*", want: "+group:x% +group:y +group:g"},
		{foreign: "b", source: "+txn:* +topic:a.1", want: "+topic:a.1", obstacle: true},
		{foreign: "b", source: "+txn:*", old: "+txn:*", want: "+txn:*", obstacle: true},
		{foreign: "b", source: "+txn:*", old: "+txn:*", local: "+txn:a%", want: "+txn:a%"},
		{foreign: "b", source: "+topic:* -topic:* +topic:b", old: "+topic:* -topic:* +topic:b -topic:gone", want: "+topic:a.1 +topic:a.2 -topic:*"},
		{foreign: "b", source: "+topic:* +topic:b", old: "+topic:* +topic:b +topic:gone", reversed: true, want: "+topic:* +topic:b"},
		{source: "+topic:a.* +topic:a.1", want: "+topic:a.1", obstacle: true},
		{source: "-topic:a.* +topic:a.1", old: "+topic:a.2", obstacle: true, unsafe: true},
		{topics: "a.*", source: "-topic:b-* +topic:a.1", want: "+topic:a.1"},
	} {
		v := view{state: &state{groups: []string{"*", "g"}}}
		v.Topics, v.Groups = strings.Fields(c.topics), strings.Fields(c.groups)
		p := &aclPlan{scope: scopeOf(v, []string{"a.1", "a.2"}, strings.Fields(c.foreign)), source: acls(c.source), here: acls(c.local + " " + c.old), own: acls(c.old), adopted: aclSet{}}
		p.inherit(c.reversed)
		p.apply(func() {})
		if !maps.Equal(p.here, acls(c.want)) || len(p.obstacles) > 0 != c.obstacle || p.unsafe != c.unsafe {
			t.Errorf("%+v: %v, %v", c, p.here.sorted(), p.obstacles)
		}
		p.run()
		if len(p.create)+len(p.remove) > 0 {
			t.Errorf("%+v: a second run changes %v and %v", c, p.create, p.remove)
		}
	}
}

func TestWideACLStaysUntilAllThatReplaceItExist(t *testing.T) {
	var topics []string
	for i := range aclsPerChange + 1 {
		topics = append(topics, fmt.Sprintf("t%05d", i))
	}
	p := &aclPlan{scope: scopeOf(view{state: new(state)}, topics, nil), source: acls("+topic:*"), here: acls("+topic:*"), own: acls("+topic:*"), adopted: aclSet{}}
	last := acls("+topic:" + topics[aclsPerChange]).sorted()[0]
	p.apply(func() {
		if len(p.here.including(last)) != 1 || len(p.create) > aclsPerChange {
			t.Errorf("a change creates %d, and the last topic has %v", len(p.create), p.here.including(last))
		}
	})
	p.source = aclSet{}
	p.apply(func() {})
	if len(p.here) > 0 {
		t.Errorf("%d are left after the revocation", len(p.here))
	}
}

func TestNoRightIsCopiedBesideADenialThatDeniesNothing(t *testing.T) {
	byEmail := &acl.People{NameClaim: "email", OtherClients: []string{"cli"}}
	tokens := func(people *acl.People) Logins {
		return Logins{TakesTokens: true, GroupsClaim: "groups", People: people}
	}
	for i, c := range []struct {
		denied         string
		here           Logins
		source         *acl.People
		stops, notices bool
	}{
		{"Group:interns", Logins{}, nil, false, false},
		{"Group:interns", Logins{TakesTokens: true}, nil, true, false},
		{"Group:interns", tokens(nil), nil, false, false},
		{"Group:interns", tokens(nil), byEmail, false, true},
		{"Group:interns", Logins{GroupsClaim: "roles", People: byEmail}, byEmail, true, false},
		{"Group:interns", Logins{GroupsClaim: "roles", People: &acl.People{Issuer: "other"}}, byEmail, false, true},
		{"Group:interns", tokens(&acl.People{GroupsSources: []string{"id_token"}}), byEmail, true, false},
		{"User:sso/ann", tokens(byEmail), byEmail, false, false},
		{"User:sso/ann", tokens(nil), nil, true, false},
		{"User:sso/ann", tokens(&acl.People{NameClaim: "email"}), byEmail, true, false},
		{"User:sso/ann", Logins{People: &acl.People{NameClaim: "sub"}}, byEmail, true, false},
		{"User:sso/ann", Logins{}, byEmail, false, true},
	} {
		right, denial := acls("+topic:a").sorted()[0], acls("-topic:a").sorted()[0]
		denial.Principal = c.denied
		p := &aclPlan{scope: scopeOf(view{state: new(state)}, []string{"a"}, nil), here: aclSet{}, own: aclSet{}, adopted: aclSet{}}
		p.source, p.logins, p.inSource = aclSet{right: true, denial: true}, c.here, acl.Identity{GroupsClaim: "groups", People: c.source}
		p.apply(func() {})
		if !p.here[denial] || p.here[right] == c.stops || p.unsafe != c.stops || len(p.narrowed) > 0 != c.notices {
			t.Errorf("case %d: %v, %v, %v", i, p.here.sorted(), p.obstacles, p.narrowed)
		}
	}
}
