package cli

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

func TestChangesWithoutEffectSaySo(t *testing.T) {
	t.Parallel()
	s := startSite(t, withAuthorizer)
	const silent = "!ottla:"
	for _, step := range [][2]string{
		{"topic create orders", silent},
		{"user set shop --generate", silent},
		{"user set User:bank --generate", "without User:"},

		{"quota set --user User:shop producer_byte_rate=1", `\[quota_matches_nobody\].* without User:`},
		{"quota set --client-id app-* producer_byte_rate=1", "no effect on other names"},
		{"quota set --user shpo producer_byte_rate=1", "did you mean shop"},
		{"quota set --user shop --client-id app producer_byte_rate=1", silent},
		{"quota delete --user shop producer_byte_rate", "none is deleted"},
		{"quota delete --user shop --client-id app producer_byte_rate", silent},
		{"quota delete --user User:shop producer_byte_rate", silent},

		{"acl allow shop certified --producer -t orders -t events.*", silent},
		{"acl allow shpo --producer -t orders", "did you mean shop"},
		{"acl allow shop --producer -t *.events", "no topic can have this name"},
		{"acl allow shop --producer -t acme/* -t :.test:orders-value", silent},
		{"acl deny ANONYMOUS -o write -t orders", "a super user may do everything"},
		{"acl delete shop -t events.eu", "no ACL matches exactly"},
		{"acl delete shop -t events.eu --format json", `"plan_warnings": \[\]`},
		{"acl delete shop bank -t orders -t clicks", "no ACL of User:bank .* no ACL for TOPIC clicks"},
		{"acl delete shop -t events.*", silent},

		{"group reset-offsets billing -t orders --to-earliest --execute", succeeds},
		{"group config biling --set consumer.session.timeout.ms=50000", "does not exist yet.* did you mean billing"},
		{"group config billing --set consumer.session.timeout.ms=50000", silent},
		{"group config billing --set ottla.share.order=key", `\[order_ignored\].* not a share group`},
		{"group config billing --set ottla.share.order=none", silent},
		{"group config shipping --set ottla.share.order=key", "!order_ignored"},
		{"group config billing --delete consumer.session.timeout.ms", silent},
		{"group config billing --delete consumer.session.timeout.ms", "is not set for group billing"},
		{"topic config orders --delete retention.ms", "is not set for topic orders"},
		{"topic add-partitions orders 2", succeeds},
		{"group delete-offsets billing -t orders:0,1", `nothing for orders \[1\]`},
		{"client subscribe all", silent},
		{"client unsubscribe all", silent},
		{"client unsubscribe all", "there is no subscription all"},
	} {
		s.want(step[0], step[1], succeeds)
	}
	s.want("user delete shpo", "did you mean shop", "exit 1$")
	s.want("user delete shpo --format json", `"code": ?"RESOURCE_NOT_FOUND"`, "exit 1$")
}

// A node in a container reads the files of root before it gives up that user.
func TestUnreadableFileIsRememberedOnlyWhileItIsUnchanged(t *testing.T) {
	name, denied := filepath.Join(t.TempDir(), "password"), false
	write := func(text string) {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	read := rereadable(func(name string) ([]byte, error) {
		if denied {
			return nil, fs.ErrPermission
		}
		return os.ReadFile(name)
	}, true)
	write("leaked")
	for _, denied = range []bool{false, true} {
		if got, err := read(name); string(got) != "leaked" {
			t.Errorf("denied %t: got %q, %v", denied, got, err)
		}
	}
	write("a fresh one")
	if got, err := read(name); !errors.Is(err, fs.ErrPermission) {
		t.Errorf("after a change: got %q, %v", got, err)
	}
	denied = false
	if err := errors.Join(os.Remove(name), os.Mkdir(name, 0o700)); err != nil {
		t.Fatal(err)
	}
	if got, err := read(name); err == nil {
		t.Errorf("a folder reads as %q", got)
	}
}
