package mirror

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// runbook is a section or a page of the docs.
type runbook struct {
	*cluster
	section string
	// steps are the blocks of commands that have not run yet.
	steps []string
}

// openRunbook replaces the hosts of the text by addresses, which come in pairs.
func openRunbook(c *cluster, page, title string, hosts ...string) *runbook {
	section := string(must(os.ReadFile("../../docs/" + page)))
	if title != "" {
		_, section, _ = strings.Cut(section, "\n## "+title+"\n")
		section, _, _ = strings.Cut(section, "\n## ")
	}
	r := &runbook{cluster: c, section: strings.NewReplacer(hosts...).Replace(section)}
	r.steps = r.blocks("sh")
	c.t.Cleanup(func() {
		if len(r.steps) > 0 && !c.t.Failed() {
			c.t.Errorf("these commands of %q have not run: %q", page, r.steps)
		}
	})
	return r
}

func (r *runbook) blocks(language string) (blocks []string) {
	for _, match := range regexp.MustCompile("(?s)```"+language+"\n(.*?)\n```").FindAllStringSubmatch(r.section, -1) {
		blocks = append(blocks, match[1])
	}
	return blocks
}

// loopback is a command of the program, all of whose addresses were replaced.
var loopback = regexp.MustCompile(`^ottla( +([\w.-]+|127\.0\.0\.1:\d+))+$`)

// step runs the next block, which must have a command, and returns its output.
func (r *runbook) step(command string) (out string) {
	r.t.Helper()
	if len(r.steps) == 0 || !strings.Contains(r.steps[0], "ottla mirror "+command+" ") {
		r.t.Fatalf("the next step is not %s: %q", command, r.steps)
	}
	for line := range strings.SplitSeq(r.steps[0], "\n") {
		if !loopback.MatchString(line) {
			r.t.Fatalf("%s: this might reach beyond the test", line)
		}
		out += r.run(line)
	}
	r.steps = r.steps[1:]
	return out
}

func TestLeaveAHostedKafka(t *testing.T) {
	hosted, own := newOttla(t, 1), newOttla(t, 1).up()
	link := hosted.startSecured(own)
	hosted.run("ottla topic create orders")
	hosted.run("seq 5 | ottla produce orders")
	r := openRunbook(own, "mirror.md", "Leave a hosted Kafka", "kafka.example.com:9092", link.bootstrap(), "ottla1:9092", own.bootstrap(), "PASSWORD", password)
	own.write("hosted.properties", strings.Join(r.blocks("properties"), "\n"))

	r.step("create")
	hosted.expect("ottla consume orders -g billing -c 3", "1 2 3")
	own.awaitCopy(hosted, "orders")
	r.step("verify")
	hosted.run("seq 6 7 | ottla produce orders")
	own.await("ottla mirror promote old")
	r.step("promote")
	own.run("seq 8 9 | ottla produce orders")
	own.expect("ottla consume orders -g billing -e", "4 5 6 7 8 9")
	r.step("delete")
	own.expect("ottla consume orders -e", "1 2 3 4 5 6 7 8 9")
}

func TestStandbySite(t *testing.T) {
	a, b := newOttla(t, 1).up(), newOttla(t, 1).up()
	a.run("ottla topic create orders")
	a.run("seq 5 | ottla produce orders")
	a.expect("ottla consume orders -g billing -c 3", "1 2 3")
	r := openRunbook(b, "standby.md", "", "site-a:9092", a.bootstrap(), "site-b:9092", b.bootstrap())
	refuses := func(c *cluster) {
		t.Helper()
		if _, err := c.try("seq 1 | ottla produce orders"); err == nil || !strings.Contains(err.Error(), "mirror") {
			t.Fatalf("the standby does not refuse a record as a mirror: %v", err)
		}
	}

	r.step("create")
	b.awaitCopy(a, "orders")
	b.awaitGroup(a, "billing")
	r.step("verify")
	refuses(b)

	// The site fails with two records that the standby lacks.
	b.Stop(b.Nodes...)
	a.run("seq 101 102 | ottla produce orders")
	a.Kill(a.Nodes...)
	b.up()
	r.step("failover")
	b.run("seq 6 8 | ottla produce orders")
	b.expect("ottla consume orders -g billing -c 3", "4 5 6")

	a.up()
	saved := regexp.MustCompile(`_saved\.orders\.unmirrored-\w+`).FindString(r.step("reverse"))
	a.expect("ottla consume -e "+saved, "101 102")
	a.awaitCopy(b, "orders")
	refuses(a)

	b.run("seq 9 9 | ottla produce orders")
	b.await("ottla mirror reverse standby --from " + a.bootstrap())
	r.step("reverse")
	a.run("seq 10 10 | ottla produce orders")
	a.expect("ottla consume orders -g billing -e", "7 8 9 10")
	b.awaitCopy(a, "orders")
	b.awaitGroup(a, "billing")
	b.expect("ottla consume orders -e", "1 2 3 4 5 6 7 8 9 10")
	refuses(b)

	b.run("ottla mirror failover standby --execute")
	a.run("seq 11 11 | ottla produce orders")
	r.step("resume")
	b.awaitCopy(a, "orders")
	refuses(b)
}
