package operations

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"ottla/internal/client/sites"
	"ottla/internal/mirror/advice"
	"ottla/internal/mirror/link"
)

const (
	// In a turn the client writes, turnTime passes, and the operator asks for the status and follows it.
	maxTurns, turnTime = 40, 4 * time.Second
	// Only the commands of the first turns are interrupted.
	interruptedTurns = 10
)

// followStatus returns when the status says that nothing is left to do.
func (in *incident) followStatus() {
	var last advice.Step
	mendAt := in.random.IntN(12)
	for turn := range maxTurns {
		taken := in.runClient()
		if turn == mendAt {
			in.mend()
		}
		time.Sleep(turnTime)
		s, status := in.askStatus(in.random)
		if s == nil {
			last = advice.Step{Why: "No site has a status."}
			continue
		}
		in.checkConsumers(s, status)
		if next := status.Next; next.Code != last.Code || next.Do != last.Do {
			in.journal.command("# the status of %s says %s: %s", s.bootstrap(), next.Code, next.Why)
		}
		switch last = status.Next.Step; {
		case last.Code == advice.None && turn >= mendAt:
			in.noStandby = status.Summary.NoStandby
			return
		case last.Code == advice.None: // it may not have noticed a fault yet
			mendAt = turn + 1
		case last.Code == advice.Failover && status.Sync.Sites.Contact != link.Answers && in.otherThan(s).runs():
			in.mend() // the source has not failed for its clients
		case last.Code == advice.StopClients:
			in.stopClients(s, last)
		case last.Code == advice.Repair:
			in.repair(s, status)
		case len(status.Next.Lines) > 0:
			in.runAdvised(status.Next, turn < interruptedTurns)
			in.checkStillWritable(taken, last)
		}
	}
	fail(stuck, "", "after %d turns the status says %s: %s %s", maxTurns, last.Code, last.Do, last.Why)
}

// operator ends the name of a site's profile with all rights.
const operator = "operator"

// writeProfiles gives each site a profile with all rights, and one of a team, whose name comes first.
func (in *incident) writeProfiles() {
	var text strings.Builder
	text.WriteString("profiles:\n")
	for _, s := range in.sites() {
		for name, user := range map[string]string{operator: admin, teams[0]: teams[0]} {
			fmt.Fprintf(&text, "  %s-%s: {bootstrap.servers: %q, security.protocol: SASL_PLAINTEXT, sasl.mechanism: PLAIN, sasl.username: %s, sasl.password: %s}\n",
				s.prefix, name, s.bootstrap(), user, password)
		}
	}
	in.files[profilesFile] = text.String()
}

// askStatus returns the first site that has one, or nil.
func (in *incident) askStatus(r *rand.Rand) (*site, *sites.Advised) {
	first := pick(r, in.sites())
	for _, s := range []*site{first, in.otherThan(first)} {
		if !s.runs() {
			continue
		}
		var printed struct{ Mirrors []sites.Advised }
		in.journal.logf("the status of %s", s.bootstrap())
		out := in.invoke("mirror status "+mirrorName, []string{"--profile", s.prefix + "-" + operator}, interruption{})
		if json.Unmarshal([]byte(out.stdout), &printed) == nil && len(printed.Mirrors) == 1 {
			return s, &printed.Mirrors[0]
		}
	}
	return nil, nil
}

// runAdvised runs the commands as they are printed.
func (in *incident) runAdvised(next sites.NextStep, mayInterrupt bool) {
	for _, line := range next.Lines {
		var stop interruption
		if mayInterrupt {
			stop = drawInterruption(in.random)
		}
		in.journal.command("%s", line)
		if in.invoke(strings.TrimPrefix(line, "ottla "), nil, stop).code != 0 {
			break
		}
	}
	if next.Code != advice.Failover { // a reversal must save what that leaves behind
		for _, topic := range next.Loses {
			in.acceptLoss(topic)
		}
	}
}

// runOn runs a command of the operator's own, which may fail.
func (in *incident) runOn(s *site, line string, stop interruption) {
	if s.runs() {
		in.journal.command("ottla %s -b %s", strings.TrimSpace(line), s.bootstrap())
		in.invoke(line, append(s.profile(), sourceLogin(line)...), stop)
	}
}

func (in *incident) mend() {
	in.journal.command("# both sites run, and the link between them works")
	in.site.network.HealAll()
	in.site.network.SetLatency(nil)
	for _, s := range in.sites() {
		s.start()
	}
}

// stopClients leaves the client where it is if the step gives the choice. The other site has none that still runs.
func (in *incident) stopClients(asked *site, step advice.Step) {
	toHere, toSource := strings.HasPrefix(step.Do, "Move"), strings.Contains(step.Do, "use the source again")
	if moves := toHere && asked != in.site || toSource && asked == in.site; !moves {
		return
	}
	if in.stayed {
		fail(misled, "", "the client has never left its site, and is told to: %s", step.Why)
	}
	in.moveClient()
}

// repair removes the causes that a step names.
func (in *incident) repair(s *site, status *sites.Advised) {
	words := strings.Fields(strings.ReplaceAll(status.Next.Why, ":", " "))
	for _, name := range in.topicNames() {
		switch {
		case !slices.Contains(words, name):
		case strings.Contains(status.Next.Do, "Delete the topic here"):
			in.deleteOn(s, name)
		case strings.Contains(status.Next.Why, "quota"):
			in.runOn(s, "topic config "+name+" --delete "+storageQuota, interruption{})
		}
	}
}

func (in *incident) mayBeFull(topic string) bool {
	return slices.ContainsFunc(in.before, func(s settings) bool { return s.config(topic, storageQuota) != "" })
}

// repairQuotas follows the status once more. A storage quota of the standby stops the mirror only when
// its topic gets a record, and checkRoles may have written the first.
func (in *incident) repairQuotas() {
	if !slices.ContainsFunc(in.topicNames(), in.mayBeFull) {
		return
	}
	time.Sleep(4 * turnTime) // the status waits ten seconds before it names a problem
	if s, status := in.askStatus(in.random); s != nil && status.Next.Code == advice.Repair {
		in.repair(s, status)
	}
}
