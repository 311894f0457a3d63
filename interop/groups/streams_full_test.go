package groups

import (
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"ottla/interop/clients"
	"ottla/interop/target"
)

// TestStreamsInACluster scales an application on three nodes. The second instance
// warms tasks up. Meanwhile the group's coordinator is killed. Then the tasks move,
// and the first instance is killed. The counts must be exact.
func TestStreamsInACluster(t *testing.T) {
	if !target.Full() {
		t.Skip("needs OTTLA_TEST=full")
	}
	replicated := slices.DeleteFunc(slices.Clone(streamsSettings), func(s string) bool { return strings.Contains(s, "replica") })
	nodes := target.StartCluster(t, 3, target.Options{Set: replicated})
	app := startApplication(t, "streams", nodes...)
	app.ottla("group config counter --set ottla.streams.warmup.ms=3600000", "altered")
	a := app.start("a")
	app.write()
	a.await("hosts=[a] sum=100")
	b := app.start("b")
	const stateless, tasks = `(?: 0_\d)+`, `(?: \d_\d)+`
	warming := `Stable coordinator (\d) .*` + stateless + ` -` + tasks + `\b`
	coordinator, _ := strconv.Atoi(app.ottla("group describe counter", warming)[1])
	nodes[coordinator-1].Kill()
	app.broker = nodes[coordinator%3]
	app.write()
	app.awaitOutput()
	app.ottla("group config counter --set ottla.streams.warmup.ms=1", "altered")
	app.ottla("group describe counter", `Stable .* 1_\d - - .* 1_\d - -($| (latest|no) events)`)
	app.write()
	app.awaitOutput()
	a.kill()
	app.write()
	b.await("hosts=[b] sum=400")
	app.awaitOutput()
}

// TestStreamsTools runs kafka-streams-groups on an application, and reads the
// metrics that Java's clients push (KIP-714).
func TestStreamsTools(t *testing.T) {
	if !target.Full() {
		t.Skip("needs OTTLA_TEST=full")
	}
	app := startApplication(t, "streams", target.Start(t, target.Options{Kind: target.Ottla, Set: streamsSettings}))
	tool := func(class, args, pattern string) {
		t.Helper()
		app.eventually(append(clients.Java(t, "org.apache.kafka.tools."+class).Argv, "--bootstrap-server", app.broker.Addr), args, pattern)
	}
	const groups = "streams.StreamsGroupCommand"
	tool("ClientMetricsCommand", "--alter --name all --metrics org.apache.kafka. --interval 1000", "Altered")
	a := app.start("a")
	app.write()
	app.awaitOutput()
	app.ottla("client metrics "+app.ottla("client list", `counter-\S+-1-consumer`)[0], `org.apache.kafka.stream.thread.`)
	tool(groups, "--list --state", "counter Stable")
	tool(groups, "--describe --group counter --members --verbose", `ACTIVE: 0:\[0,1,2,3\]`)
	tool(groups, "--describe --group counter --offsets", `counter words 0 \d`)
	a.kill()
	app.ottla("group describe counter", "Empty")
	tool(groups, "--reset-offsets --group counter --input-topic words --to-earliest --execute", "counter words 0 0")
	tool(groups, "--delete-offsets --group counter --input-topic words", "words 0 Successful")
	tool(groups, "--delete --group counter --delete-all-internal-topics", "was successful.* internal topics .* was successful")
}

// ottla is eventually for a command of Ottla.
func (a *application) ottla(args, pattern string) []string {
	a.t.Helper()
	binary, err := target.Binary()
	if err != nil {
		a.t.Fatal(err)
	}
	return a.eventually([]string{binary}, args+" -b "+a.broker.Addr, pattern)
}

// eventually runs a program until its words match, and returns the submatches.
func (a *application) eventually(program []string, args, pattern string) []string {
	a.t.Helper()
	for began := time.Now(); ; <-time.After(time.Second) {
		out, err := exec.Command(program[0], slices.Concat(program[1:], strings.Fields(args))...).CombinedOutput()
		if match := regexp.MustCompile(pattern).FindStringSubmatch(strings.Join(strings.Fields(string(out)), " ")); match != nil && err == nil {
			a.t.Logf("%s\n%.1000s", args, out)
			return match
		}
		if time.Since(began) > stepLimit {
			a.t.Fatalf("%s: %v, want %s in\n%.4000s", args, err, pattern, out)
		}
	}
}
