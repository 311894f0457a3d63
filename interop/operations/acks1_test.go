package operations

import (
	"fmt"
	"io"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"ottla/interop/clients"
	"ottla/interop/target"
)

// Each round replaces leaders at least five times: by a stop, by two elections of
// preferred leaders, and by two moves.
func TestPlannedChangesLoseNoRecordWithAcks1(t *testing.T) {
	if !target.Long() {
		t.Skip("needs OTTLA_TEST=long")
	}
	programs := map[string]clients.Command{"java": clients.Java(t, "Hasty"), "librdkafka": clients.Python(t, "hasty.py")}
	c := newCluster(t, nil)
	c.start(c.add(), c.add(), c.add())
	admin := c.nodes[0]
	admin.run("ottla cluster health --wait")
	admin.run("ottla topic create load -p 6")
	stops := map[string]func() string{}
	for name, program := range programs {
		stops[name] = c.startHasty(program)
		c.eventually("records of "+name, func() bool { return strings.Contains(admin.run("ottla consume load -e | tail -n 50"), name) })
	}
	for round := range 10 {
		c.changeLeaders(func() {
			c.nodes[round%3].run("systemctl restart ottla")
			admin.run("ottla cluster health --wait")
		})
		admin.run("ottla cluster elect --execute")
		c.prefer("3,2,1")
		c.changeLeaders(func() { c.prefer("1,2,3") })
		c.changeLeaders(func() { c.move("2,3") }) // it ends at once
		c.changeLeaders(func() { c.move("1,3") }) // it ends when broker 1 has caught up
		c.changeLeaders(func() { c.prefer("2,3,1") })
	}
	acked := map[string]string{}
	for name, stop := range stops {
		acked[name] = stop()
	}
	admin.run("ottla cluster health --wait")
	stored := map[string]int{}
	for value := range strings.FieldsSeq(admin.run("ottla consume load -e")) {
		stored[value]++
	}
	for name, lines := range acked {
		c.wantStored(name, lines, stored)
	}
}

// move places partition 0, and waits until that is done.
func (c *cluster) move(replicas string) {
	c.nodes[0].run("ottla cluster reassign --execute load:0=" + replicas)
}

func (c *cluster) prefer(replicas string) {
	c.move(replicas)
	c.nodes[0].run("ottla cluster elect --execute")
}

// changeLeaders makes sure that a step replaces the leader of some partition.
func (c *cluster) changeLeaders(step func()) {
	c.Helper()
	leaders := func() []string {
		return regexp.MustCompile(`"leader": *\d+`).FindAllString(c.nodes[0].run("ottla topic describe load --format json"), -1)
	}
	before := leaders()
	step()
	c.eventually("another leader", func() bool { return !slices.Equal(leaders(), before) })
}

// startHasty starts a producer. stop returns its output.
func (c *cluster) startHasty(program clients.Command) (stop func() string) {
	cmd := exec.CommandContext(c.Context(), program.Argv[0], slices.Concat(program.Argv[1:], []string{"load", strings.Join(c.addrs(), ",")})...)
	var out strings.Builder
	cmd.Env, cmd.Stdout = append(cmd.Environ(), program.Env...), &out
	in := must(cmd.StdinPipe())
	c.check(cmd.Start())
	return func() string {
		must(io.WriteString(in, "\n"))
		c.check(cmd.Wait())
		return out.String()
	}
}

func (c *cluster) wantStored(client, acked string, stored map[string]int) {
	var lost, twice int
	var waits []int
	for line := range strings.Lines(acked) {
		fields := strings.Fields(line)
		waits = append(waits, must(strconv.Atoi(fields[1])))
		if stored[fields[0]] == 0 {
			lost++
		} else if stored[fields[0]] > 1 {
			twice++
		}
	}
	result := fmt.Sprintf("%s: %d of %d acknowledged records are lost, and %d are stored twice", client, lost, len(waits), twice)
	if lost > 0 || len(waits) < 1000 {
		c.Fatal(result)
	}
	slices.Sort(waits)
	c.Logf("%s. p50 %d ms, p99 %d ms, longest %d ms", result, waits[len(waits)/2], waits[len(waits)*99/100], waits[len(waits)-1])
}
