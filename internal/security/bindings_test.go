package security

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"ottla/internal/acl"
	"ottla/internal/config"
	"ottla/internal/metadata"
)

// TestPublishFollowsTheImage skips some Images, and replaces others by their snapshot. An id may
// also come again for another principal.
func TestPublishFollowsTheImage(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	n := &Node{Authorizer: &acl.Authorizer{AllowIfNoACL: true}, static: new(config.Broker)}
	img := metadata.Empty()
	for step := range 400 {
		id := metadata.UUID{byte(r.IntN(12))}
		var change metadata.Message = &metadata.AccessControlEntryRecord{
			ID: id, ResourceType: int8(acl.Topic), ResourceName: fmt.Sprintf("%b", r.IntN(8)), PatternType: int8(acl.Literal) + int8(r.IntN(5)/4),
			Principal: fmt.Sprint("User:", r.IntN(4)), Host: "*", Operation: int8(acl.Read), PermissionType: int8(acl.Allow) - int8(r.IntN(4)/3),
		}
		if img.ACL(id) != nil && r.IntN(3) > 0 {
			change = &metadata.RemoveAccessControlEntryRecord{ID: id}
		}
		var err error
		if img, _, err = img.Apply([]metadata.Message{change}, int64(step), 1); err == nil && step%17 == 0 {
			img, _, err = img.Replace(slices.Collect(img.Records()), int64(step), 1)
		}
		if err != nil {
			t.Fatal(err)
		}
		if r.IntN(3) == 0 {
			continue
		}
		n.Publish(img)
		fresh := &acl.Authorizer{AllowIfNoACL: true}
		fresh.Load(slices.Values(Bindings(img.ACLs())))
		for i := range 4 * 8 {
			c, topic := acl.Caller{Principal: fmt.Sprint("User:", i%4)}, fmt.Sprintf("%b", i/4)
			if got := n.Authorizer.Probe(c, acl.Read, acl.Topic, topic); got != fresh.Probe(c, acl.Read, acl.Topic, topic) {
				t.Fatalf("step %d: %s may read %s: %t, with %v", step, c.Principal, topic, got, Bindings(img.ACLs()))
			}
		}
	}
}
