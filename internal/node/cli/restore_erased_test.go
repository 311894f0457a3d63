package cli

import (
	"slices"
	"strings"
	"testing"

	"ottla/internal/cli"
)

func (o *operator) produceKeys(flags, lines string) {
	o.Helper()
	streams := cli.Streams{In: strings.NewReader(lines), Env: []string{cli.BootstrapEnv + "=" + o.node.Bootstrap}}
	if code, out, errs := call(o.T, streams, o.args("produce -K : "+flags)...); code != 0 {
		o.Fatal(out, errs)
	}
}

func (o *operator) wantValues(topic string, want ...string) {
	o.Helper()
	if got := slices.Sorted(slices.Values(strings.Fields(o.want("consume -e "+topic, 0, "")))); !slices.Equal(got, want) {
		o.Errorf("%s has %q, want %q", topic, got, want)
	}
}

func TestRestoreLeavesErasedKeysOut(t *testing.T) {
	o := &operator{T: t, dir: t.TempDir()}
	o.serve("old")
	o.want("topic create users -p 2 -c cleanup.policy=compact", 0, "")
	o.want("topic create others -c cleanup.policy=compact", 0, "")
	o.produceKeys("users -p 0 --compression zstd", "ann:ann-1\nbob:bob-1\ncid:cid-1\n")
	o.produceKeys("users -p 1 --compression gzip", "ann:ann-2\n")
	o.produceKeys("others", "ann:other\n")
	early := o.awaitPoint("early")
	o.want("topic erase-key users ann --execute", 0, "written")
	o.produceKeys("users -p 0 -Z", "bob:\n") // a restore is meant to undo this
	o.produceKeys("users -p 0", "ann:ann-3\n")
	late := o.awaitPoint("late")
	o.want("topic delete users", 0, "")

	o.want("restore $URL --topic users --as copy --at "+early, 0, "[values_reverted]")
	o.wantValues("copy", "bob-1", "cid-1")
	o.want("restore $URL --topic users --as asked --with-erased-keys --at "+early, 0, "So do erased keys")
	o.wantValues("asked", "ann-1", "ann-2", "bob-1", "cid-1")
	o.want("restore $URL --topic users --as newer --at "+late, 0, "")
	o.wantValues("newer", "ann-3", "bob-1", "cid-1") // the tombstone of bob awaits compaction
	o.awaitPoint("last")
	o.node.stop()

	o.want("restore $URL --data $DIR/new --at "+early, 0, "left out    1 key")
	o.want("restore $URL --data $DIR/asked --with-erased-keys --at "+early, 0, "So do erased keys")
	o.want("storage verify $DIR/new", 0, ": 0 problems")
	o.serve("new")
	o.wantValues("users", "bob-1", "cid-1")
	o.wantValues("others", "other")
	o.node.stop()
	o.serve("asked")
	o.wantValues("users", "ann-1", "ann-2", "bob-1", "cid-1")
}
