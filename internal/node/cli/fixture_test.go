package cli

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"strings"
	"testing"

	"ottla/internal/cli"
)

func TestFixtureObeysItsInputAndEndsWithIt(t *testing.T) {
	streams := cli.Streams{In: strings.NewReader("kill 2\nkill 1\n\nstart 1 1\nstop 1\n"), Env: []string{"KAFKA_NUM_PARTITIONS=many"}}
	code, out, errs := call(t, streams, "fixture")
	lines := strings.Split(strings.TrimSpace(out), "\n")
	if code != 0 || len(lines) != 5 {
		t.Fatalf("exit %d: %s%s", code, out, errs)
	}
	for i, want := range []string{`"running":true`, "there is no node 2", `"running":false`, lines[0], "the commands are"} {
		if !strings.Contains(lines[i], want) {
			t.Errorf("no %s in %s", want, lines[i])
		}
	}
	var state fixtureState
	if err := json.Unmarshal([]byte(lines[0]), &state); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(state.Data); state.Data == "" || !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("%q is left: %v", state.Data, err)
	}
}

func TestFixtureRefusesAnUnknownConfig(t *testing.T) {
	code, out, errs := call(t, cli.Streams{In: strings.NewReader("")}, "fixture", "--set", "min.insync.replica=2")
	if code != cli.ExitUsage || out != "" || !strings.Contains(errs, "min.insync.replicas") {
		t.Errorf("exit %d: %s%s", code, out, errs)
	}
}
