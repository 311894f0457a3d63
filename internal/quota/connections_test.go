package quota

import (
	"testing"

	"ottla/internal/metadata"
)

func TestQuotaOfConnections(t *testing.T) {
	n := newNode(t)
	want := func(what, user string, spared, admitted bool) {
		t.Helper()
		if err := n.LogIn(user, spared); (err == nil) != admitted {
			t.Errorf("%s: %v", what, err)
		}
	}
	want("no quota", "a", false, true)
	n.set("user", Logins, 1)
	want("a connection from before the quota counts", "a", false, false)
	want("another user", "b", false, true)
	n.LogOut("b")
	if len(n.logins) != 1 {
		t.Errorf("a user without connections is kept: %v", n.logins)
	}
	want("the default spares an administrator", "a", true, true)
	n.set("user=a", Logins, 2)
	want("an own quota does not", "a", true, false)
	n.LogOut("a")
	want("a free place", "a", false, true)

	user := metadata.QuotaEntity{EntityType: typeUser}
	if CheckValue([]metadata.QuotaEntity{user}, ConnectionsKey, 1) != nil ||
		CheckValue([]metadata.QuotaEntity{user, {EntityType: typeClientID}}, ConnectionsKey, 1) == nil {
		t.Error("only a user without a client id can have the quota")
	}
}
