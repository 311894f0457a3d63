package operations

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"ottla/internal/client"
)

// Slip is a mistake or an outage. Its choices do not depend on the slips before it.
type Slip struct {
	name string
	seed uint64
}

var slips = map[string]func(*incident, choice){
	"needless-failover": func(in *incident, c choice) { in.slip(c, "failover", "--execute") },
	"needless-cut":      func(in *incident, c choice) { in.slip(c, "failover", "--consistent --execute") },
	"topic-failover":    func(in *incident, c choice) { in.slip(c, "failover", "--execute --topic "+c.topic) },
	"needless-promote":  func(in *incident, c choice) { in.slip(c, "promote", "--execute"+shortWait) },
	"needless-pause":    func(in *incident, c choice) { in.slip(c, "pause", pick(c.Rand, []string{"", "--topic " + c.topic})) },
	"early-resume": func(in *incident, c choice) {
		in.guarded(func() {
			in.slip(c, "resume", pick(c.Rand, []string{"", "--save-records", "--topic " + c.topic})+shortWait)
		})
	},
	"any-reverse": func(in *incident, c choice) {
		in.guarded(func() { in.reverseOn(pick(c.Rand, in.sites()), drawInterruption(c.Rand)) })
	},
	"wrong-undo":        (*incident).undoRealFailover,
	"abandoned-reverse": (*incident).abandonReversal,
	"probe":             (*incident).probe,
	"delete":            (*incident).deleteOnOneSite,
	"outage":            (*incident).outage,
}

// shortWait saves the CPU time of a minute in which an obstacle stays.
const shortWait = " --wait 12s"

func drawSlips(r *rand.Rand) (drawn []Slip) {
	names := append(slices.Sorted(maps.Keys(slips)), "outage") // twice as often
	for range 1 + r.IntN(3) {
		drawn = append(drawn, Slip{pick(r, names), r.Uint64()})
	}
	return drawn
}

// slip runs a command on a site that has the mirror. It may fail.
func (in *incident) slip(c choice, verb, flags string) {
	if s, _ := in.askStatus(c.Rand); s != nil {
		in.runOn(s, fmt.Sprintf("mirror %s %s %s", verb, mirrorName, flags), drawInterruption(c.Rand))
	}
}

// guarded runs a slip that must not close the site on which the consumer runs.
func (in *incident) guarded(slip func()) {
	taken := in.runClient()
	slip()
	if in.consumer != nil && len(in.offer(in.site, clientTopics...)) == 0 {
		fail(misled, "", "the client wrote %q and has a consumer, and a command has made its site read-only", taken)
	}
}

// undoRealFailover takes the old site for the right one when it is back.
func (in *incident) undoRealFailover(c choice) {
	in.outage(c)
	in.slip(c, "failover", "--execute")
	in.runClient()
	in.mend()
	in.guarded(func() { in.runOn(in.site, "mirror resume "+mirrorName+" --save-records"+shortWait, interruption{}) })
}

func (in *incident) reverseOn(s *site, stop interruption) {
	in.runOn(s, fmt.Sprintf("mirror reverse %s --execute --from %s%s", mirrorName, in.otherThan(s).bootstrap(), shortWait), stop)
}

// abandonReversal interrupts a reversal, and may open the site that it has held.
func (in *incident) abandonReversal(c choice) {
	s, _ := in.askStatus(c.Rand)
	if s == nil {
		return
	}
	in.stopConsumer()
	time.Sleep(3 * time.Second) // no request is spent on waiting for the producers to stop
	in.reverseOn(in.otherThan(s), interruption{requests: 20 + c.Int64N(40), kill: true})
	if c.IntN(2) == 0 {
		in.runOn(in.otherThan(s), "mirror failover "+mirrorName+" --execute", interruption{})
	}
}

// probe tries whether a failover has worked.
func (in *incident) probe(c choice) {
	in.slip(c, "failover", "--execute")
	in.journal.command("# one record is written to %s on %s", c.topic, in.standby.bootstrap())
	in.offer(in.standby.site, c.topic)
}

// deleteOnOneSite mostly creates the topic again.
func (in *incident) deleteOnOneSite(c choice) {
	if !in.site.runs() || !in.standby.runs() {
		return // it could not tell which records have another copy
	}
	s := pick(c.Rand, in.sites())
	in.deleteOn(s, c.topic)
	if c.IntN(3) > 0 {
		in.runOn(s, fmt.Sprintf("topic create %s -p %d", c.topic, in.settings.partitions(c.topic)), interruption{})
	}
}

func (in *incident) deleteOn(s *site, topic string) {
	in.plan, in.deleted[topic] = plan{}, true
	in.runOn(s, "topic delete "+topic, interruption{})
	if in.warned(client.RecordsDeleted, topic) {
		in.acceptLoss(topic)
	}
}

// outage stops the client's site, often with records that the other lacks.
func (in *incident) outage(c choice) {
	if !in.site.runs() || !in.standby.runs() {
		return
	}
	if c.IntN(3) > 0 {
		in.disturbLink(c)
		in.runClient()
	}
	in.journal.command("# the nodes of %s stop", in.site.bootstrap())
	in.site.stop()
	in.stopConsumer()
	in.stayed = false
}
