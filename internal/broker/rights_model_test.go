package broker

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/protocol"
	"ottla/internal/testkit/race"
)

// aclModel is a list of ACLs with the rules of Kafka's documentation. It uses only the
// types and constants of package acl.
type aclModel struct {
	*guarded
	random *rand.Rand
	acls   []acl.Binding
}

func oneOf[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

// draw returns an ACL. Its name is a number, so many names are prefixes of others.
func (m *aclModel) draw() acl.Binding {
	r := m.random
	b := acl.Binding{
		Type: oneOf(r, acl.Topic, acl.Group, acl.TransactionalID), Name: fmt.Sprint(r.IntN(oneOf(r, 30, 300))), Pattern: oneOf(r, acl.Literal, acl.Prefixed),
		Principal: fmt.Sprint("User:", r.IntN(20)), Host: oneOf(r, "*", "10.0.0.1", "10.0.0.2"), Permission: oneOf(r, acl.Allow, acl.Allow, acl.Deny),
		Operation: oneOf(r, acl.All, acl.Read, acl.Write, acl.Delete, acl.Alter, acl.Describe, acl.DescribeConfigs, acl.AlterConfigs),
	}
	switch r.IntN(100) {
	case 0:
		b.Name = "*"
	case 1, 2:
		b.Principal = "User:*"
	}
	return b
}

func (m *aclModel) drawFilter() kmsg.DeleteACLsRequestFilter {
	r, b := m.random, oneOf(m.random, m.acls...)
	f := kmsg.DeleteACLsRequestFilter{
		ResourceType: oneOf(r, b.Type, acl.Any), ResourceName: oneOf(r, &b.Name, &b.Name, nil), ResourcePatternType: oneOf(r, b.Pattern, acl.Match, acl.Any),
		Principal: oneOf(r, &b.Principal, nil), Host: oneOf(r, &b.Host, nil), Operation: oneOf(r, b.Operation, acl.Any), PermissionType: oneOf(r, b.Permission, acl.Any),
	}
	if f.ResourceName == nil { // it would delete too many
		f.Principal = &b.Principal
	}
	return f
}

func appliesTo(b *acl.Binding, name string) bool {
	return b.Pattern == acl.Literal && (b.Name == name || b.Name == "*") || b.Pattern == acl.Prefixed && strings.HasPrefix(name, b.Name)
}

func (m *aclModel) selected(f kmsg.DeleteACLsRequestFilter) map[acl.Binding]int {
	found := map[acl.Binding]int{}
	for i := range m.acls {
		switch b, match := &m.acls[i], f.ResourcePatternType == acl.Match; {
		case f.ResourceType != acl.Any && f.ResourceType != b.Type:
		case f.Operation != acl.Any && f.Operation != b.Operation:
		case f.PermissionType != acl.Any && f.PermissionType != b.Permission:
		case f.Principal != nil && *f.Principal != b.Principal:
		case f.Host != nil && *f.Host != b.Host:
		case match && f.ResourceName != nil && !appliesTo(b, *f.ResourceName):
		case !match && f.ResourceName != nil && *f.ResourceName != b.Name:
		case !match && f.ResourcePatternType != acl.Any && f.ResourcePatternType != b.Pattern:
		default:
			found[*b]++
		}
	}
	return found
}

func (m *aclModel) allows(q acl.Binding) (allowed bool) {
	implied := map[acl.Operation][]acl.Operation{acl.Describe: {acl.Read, acl.Write, acl.Delete, acl.Alter}, acl.DescribeConfigs: {acl.AlterConfigs}}[q.Operation]
	for i := range m.acls {
		switch b := &m.acls[i]; {
		case b.Type != q.Type, !appliesTo(b, q.Name), b.Principal != q.Principal && b.Principal != "User:*", b.Host != q.Host && b.Host != "*":
		case b.Permission == acl.Allow:
			allowed = allowed || b.Operation == q.Operation || b.Operation == acl.All || slices.Contains(implied, b.Operation)
		case b.Operation == q.Operation || b.Operation == acl.All:
			return false
		}
	}
	return allowed
}

// fill creates ACLs until there are that many. Some are sent twice.
func (m *aclModel) fill(size int) {
	exists := m.selected(everyACL)
	var batch []kmsg.CreateACLsRequestCreation
	for len(m.acls) < size {
		b := m.draw()
		exists[b]++
		if exists[b] == 1 {
			m.acls = append(m.acls, b)
		}
		batch = append(batch, kmsg.CreateACLsRequestCreation{
			ResourceType: b.Type, ResourceName: b.Name, ResourcePatternType: b.Pattern, Principal: b.Principal, Host: b.Host, Operation: b.Operation, PermissionType: b.Permission,
		})
		if len(batch) == 4000 || len(m.acls) == size {
			m.admin.createACLs(batch...)
			batch = nil
		}
	}
}

var everyACL = kmsg.DeleteACLsRequestFilter{ResourceType: acl.Any, ResourcePatternType: acl.Any, Operation: acl.Any, PermissionType: acl.Any}

func (m *aclModel) compare(what string, f kmsg.DeleteACLsRequestFilter, got map[acl.Binding]int) {
	if want := m.selected(f); !maps.Equal(got, want) {
		m.Fatalf("%s with %+v: %d ACLs, want %d others", what, f, len(got), len(want))
	}
}

func (m *aclModel) remove(filters ...kmsg.DeleteACLsRequestFilter) {
	gone := map[acl.Binding]int{}
	results := ask[*kmsg.DeleteACLsResponse](m.admin, 3, &kmsg.DeleteACLsRequest{Filters: filters}).Results
	for i, f := range filters {
		wantCode(m, "DeleteAcls", results[i].ErrorCode, protocol.None)
		got := map[acl.Binding]int{}
		for _, a := range results[i].MatchingACLs {
			got[acl.Binding{Type: a.ResourceType, Name: a.ResourceName, Pattern: a.ResourcePatternType, Principal: a.Principal, Host: a.Host, Operation: a.Operation, Permission: a.PermissionType}]++
		}
		m.compare("DeleteAcls", f, got)
		maps.Copy(gone, got)
	}
	m.acls = slices.DeleteFunc(m.acls, func(b acl.Binding) bool { return gone[b] > 0 })
}

func (m *aclModel) describe(f kmsg.DeleteACLsRequestFilter) {
	got := map[acl.Binding]int{}
	for _, r := range ask[*kmsg.DescribeACLsResponse](m.admin, 3, &kmsg.DescribeACLsRequest{
		ResourceType: f.ResourceType, ResourceName: f.ResourceName, ResourcePatternType: f.ResourcePatternType,
		Principal: f.Principal, Host: f.Host, Operation: f.Operation, PermissionType: f.PermissionType,
	}).Resources {
		for _, a := range r.ACLs {
			got[acl.Binding{Type: r.ResourceType, Name: r.ResourceName, Pattern: r.ResourcePatternType, Principal: a.Principal, Host: a.Host, Operation: a.Operation, Permission: a.PermissionType}]++
		}
	}
	m.compare("DescribeAcls", f, got)
}

// check compares listings and decisions with those of the node.
func (m *aclModel) check() {
	synctest.Wait()
	m.describe(everyACL)
	for range 15 {
		m.describe(m.drawFilter())
	}
	verdicts := map[bool]int{}
	for range 300 {
		q := m.draw()
		q.Host = oneOf(m.random, "10.0.0.1", "10.0.0.3")
		got := m.node.security.Authorizer.Probe(acl.Caller{Principal: q.Principal, Host: netip.MustParseAddr(q.Host)}, q.Operation, q.Type, q.Name)
		verdicts[got]++
		if got != m.allows(q) {
			m.Fatalf("%v: allowed %t", q, got)
		}
	}
	if min(verdicts[true], verdicts[false]) < 30 {
		m.Errorf("the decisions are too one-sided to prove much: %v", verdicts)
	}
}

// TestACLModel creates and deletes among 10,000 ACLs. After a restart they come from
// the metadata log.
func TestACLModel(t *testing.T) {
	race.Skip(t)
	t.Parallel()
	withAuthorizer(t, func(_ *testing.T, g *guarded) {
		m := &aclModel{guarded: g, random: rand.New(rand.NewPCG(1, 2))}
		for range 2 {
			m.fill(10_000)
			m.check()
			for range 5 {
				f := m.drawFilter()
				m.remove(f, m.drawFilter(), m.drawFilter(), f)
			}
			m.check()
		}
		g.close(g.node)
		g.startNode()
		m.check()
	})
}
