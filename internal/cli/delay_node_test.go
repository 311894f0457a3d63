package cli

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"ottla/internal/xsync"
	"ottla/ottlatest"
)

func TestDelayCommands(t *testing.T) {
	t.Parallel()
	node := ottlatest.Start(t, ottlatest.With(map[string]string{"transaction.state.log.num.partitions": "1"}))
	try := func(args, input string, code int, output string) (bool, string) {
		s := Streams{Env: []string{BootstrapEnv + "=" + node.Addr()}, In: strings.NewReader(input)}
		got, out, errs := run(t, s, strings.Fields(args+" --timeout 1m")...)
		return got == code && regexp.MustCompile(output).MatchString(out+errs), out + errs
	}
	want := func(args, input string, code int, output string) {
		t.Helper()
		if ok, got := try(args, input, code, output); !ok {
			t.Fatalf("%s: %q; want exit %d and %s", args, got, code, output)
		}
	}
	await := func(args, output string) {
		t.Helper()
		for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); xsync.Sleep(t.Context(), 20*time.Millisecond) {
			if ok, _ := try(args, "", 0, output); ok {
				return
			}
		}
		want(args, "", 0, output)
	}
	want("delay describe", "", 0, "No topic has ottla.delay.target")
	topics := "topics:\n  - {name: later, partitions: 2, configs: {ottla.delay.target: work}}\n  - {name: work, partitions: 2}\n"
	want("apply --execute -f -", topics, 0, "Made 2 of 2 changes")
	want("apply --prune --execute -f -", topics, 0, "Nothing to change")
	want("delay describe work", "", 1, "work is not a delay topic")
	want("delay describe latr", "", 1, "later")
	want("delay start later", "", 1, "not paused")
	want("produce later -H ottla-delay-ms=1m", "a\n", 1, "decimal digits")

	// A cancel counts only in the partition of its record.
	want("produce later -p 0 -k ann -H ottla-delay-ms=3600000 -H ottla-delay-id=r7", "remind\n", 0, "")
	want("produce later -p 1 -k ann -H ottla-delay-cancel=r7", "-\n", 0, "")
	await("delay describe", `later +work +0 +1 +\S+Z +- +delivering\nlater +work +1 +0 +- +- +delivering`)
	want("produce later -p 0 -k ann -H ottla-delay-cancel=r7", "-\n", 0, "")
	await("topic describe later", `later +work +0 +0 +- +- +delivering`)

	want("produce later -p 1", "early\n", 0, "")
	want("consume work -o beginning -c 1", "", 0, `^early\n`)
	want("produce work -p 1 -H ottla-delay-ms=5", "now\n", 0, "work is not a delay topic")

	// As after a restore, the target has offset 2 without a checkpoint. Offset 3 had another record.
	want("topic config later --set ottla.delay.paused=true", "", 0, "")
	await("delay describe later", `(?s)paused.*paused`)
	want("produce later -p 0", "once\noverdue\nskipped\nlast\n", 0, "")
	want("produce work -p 0 -H ottla-delay-source=later:0:2", "once\n", 0, "")
	want("produce work -p 0 -H ottla-delay-source=later:0:3", "another\n", 0, "")
	want("delay skip later -p 0 --offset 6", "", 1, "has no offset 6")
	want("delay skip later -p 0 --offset 5", "", 0, "Nothing was changed")
	want("delay skip later -p 0 --offset 4 --execute", "", 0, "is skipped")
	want("delay start later --restored-from other", "", 0, "skipped: 0")
	want("delay start later", "", 0, `(?s)paused.*skipped: 1.*Nothing was changed`)
	want("delay start later --execute", "", 0, "later delivers to work")
	want("consume work -p 0 -o beginning -c 4", "", 0, `^once\nanother\noverdue\nlast\n`)
}
