package broker

import (
	"fmt"
	"strings"
	"testing"

	"ottla/internal/acl"
	commands "ottla/internal/client"
	mirrors "ottla/internal/mirror/link"
)

func TestMirrorAsksForANamedGroupThatIsNotListed(t *testing.T) {
	withSites(t, 1, func(t *testing.T, source, mirror *site) {
		source.write("t", "a")
		source.commit(1, 0)
		on := func(kind acl.ResourceType, name string, op acl.Operation, permission acl.Permission) acl.Binding {
			return acl.Binding{Type: kind, Name: name, Pattern: acl.Literal, Principal: acl.Everyone, Host: acl.Wildcard, Operation: op, Permission: permission}
		}
		source.changeACLs(commands.CreateACLs, on(acl.Group, "g", acl.Describe, acl.Deny), on(acl.Cluster, acl.ClusterName, acl.Describe, acl.Deny))
		r, err := mirror.try(mirrors.Command{Action: mirrors.Check, Settings: &mirrors.Settings{From: source.addrs(), Groups: []string{"g"}}})
		if err != nil || !strings.Contains(fmt.Sprint(r.Obstacles), "group g: its offsets are not copied") {
			t.Errorf("got %+v, %v", r, err)
		}
	}, withACLs[0], "allow.everyone.if.no.acl.found=true")
}
