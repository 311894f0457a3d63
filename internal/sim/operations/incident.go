package operations

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// incident ends a sequence with two sites: after some slips, an operator does only what mirror status says.
//
// The model cannot follow half of a command. So a small client replaces the application, and only records are checked.
// world.site is the site of that client.
type incident struct {
	*world
	random *rand.Rand
	began  time.Time
	// quiet is set if the client writes nothing, so that the status cannot see where it is.
	quiet bool
	// consumes is set if the client also has a consumer. That is nil while it does not run.
	consumes bool
	consumer *consumer
	// stayed is set while the client writes to the site that was the only writable one.
	stayed bool
	// owed has the records that must not be lost.
	owed inventory
	// expired has those that the writable site had deleted before the incident.
	expired inventory
	// deleted has the topics of which the operator has deleted records on one site.
	deleted map[string]bool
	// noStandby has the topics that the last status has named so.
	noStandby map[string]string
	// before has the settings of both sites at the start.
	before []settings
}

// clientTopics are those that the client writes.
var clientTopics = []string{payments, users, jobs}

// numberedKey begins its keys. No two are the same, so compaction removes none.
const numberedKey = "number"

func (w *world) runIncident(seed uint64, steps []Slip) {
	w.journal.command("# the incident begins, and the client uses %s", w.site.bootstrap())
	in := &incident{world: w, began: time.Now(), random: rand.New(rand.NewPCG(seed, 4)), deleted: maps.Clone(w.standby.outdated)}
	in.quiet = in.random.IntN(5) == 0
	in.consumes = seed%2 == 0
	defer in.stopConsumer()
	in.writeProfiles()
	in.stayed = w.standby.follows() && !in.quiet
	for _, s := range w.sites() {
		w.at(s, func() { in.before = append(in.before, w.readSettings()) })
	}
	in.owed, in.expired = in.readBothSites(), in.readExpired()
	for _, step := range steps {
		in.runClient()
		r := rand.New(rand.NewPCG(step.seed, 0))
		slips[step.name](in, choice{r, pick(r, clientTopics)})
	}
	in.followStatus()
	writable := in.checkRoles()
	in.repairQuotas()
	in.checkOwed(writable)
}

// runClient returns the topics that have taken a record. The client moves if only the other site takes any.
func (in *incident) runClient() (taken []string) {
	if in.quiet {
		return nil
	}
	if taken = in.offer(in.site, clientTopics...); len(taken) == 0 {
		if taken = in.offer(in.standby.site, clientTopics...); len(taken) > 0 {
			in.moveClient()
		}
	}
	in.keepConsumer(taken)
	return taken
}

func (in *incident) moveClient() {
	in.site, in.standby.site, in.stayed = in.standby.site, in.site, false
	in.journal.command("# the client moves to %s", in.site.bootstrap())
}

// offer writes a numbered record to each topic, and returns those that have acknowledged it.
func (in *incident) offer(s *site, names ...string) (taken []string) {
	if !s.runs() {
		return nil
	}
	cl := s.connect(admin, kgo.ClientID(modelClient), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
		kgo.DisableIdempotentWrite(), kgo.UnknownTopicRetries(1), kgo.RecordDeliveryTimeout(5*time.Second))
	defer cl.Close()
	for _, name := range names {
		m := in.newMessage(name, message{key: fmt.Sprint(numberedKey, len(in.messages))})
		r := &kgo.Record{Topic: name, Key: []byte(m.key), Value: m.value}
		addHeader(r, idHeader, m.id)
		if in.settings.target(name) != "" {
			addHeader(r, "ottla-delay-ms", milliseconds(longDelay))
		}
		err := cl.ProduceSync(context.Background(), r).FirstErr()
		in.journal.logf("%s to %s at %d: %v", m.id, s.bootstrap(), r.Offset, err)
		if err == nil {
			taken, in.owed[item{name, m.id}] = append(taken, name), r.Timestamp
		}
	}
	return taken
}

func (in *incident) otherThan(s *site) *site {
	if s == in.site {
		return in.standby.site
	}
	return in.site
}
