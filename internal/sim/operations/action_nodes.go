package operations

import (
	"slices"
	"strconv"
	"time"

	"ottla/internal/client"
	"ottla/internal/config"
)

// drain moves all replicas to a new broker. The old one is removed, unless it is the controller.
func (w *world) drain(choice) bool {
	s := w.site
	old := s.newest()
	// These would grow onto the new broker, and two replicas cannot leave the old one. The second may not exist.
	for _, name := range []string{config.TierTopic, config.MirrorTopic} {
		w.try("topic config %s --set %s=1", name, config.TargetReplicas)
	}
	w.journal.command("# broker %d starts", s.addMachine().id)
	s.start()
	time.Sleep(time.Second) // no operator is faster than the controller
	w.ottla("broker drain %d --execute", old.id)
	if old != s.machines[0] {
		old.stop()
		s.machines = slices.DeleteFunc(s.machines, func(m *machine) bool { return m == old })
		w.ottla("broker remove %d", old.id)
	}
	return true
}

func (w *world) restart(choice) bool {
	w.journal.command("# all nodes restart")
	w.site.stop()
	w.site.start()
	return true
}

// passDays stops the nodes meanwhile, because an idle day would cost more than all the rest.
// They then doubt their clock, until the operator confirms it.
func (w *world) passDays(c choice) bool {
	days := pick(c.Rand, []int{1, 3, 8})
	w.journal.command("# all nodes stop for %d days", days)
	for _, s := range w.sites() {
		s.stop()
	}
	time.Sleep(time.Duration(days) * day)
	for _, s := range w.sites() {
		s.start()
	}

	now := strconv.FormatInt(time.Now().Unix(), 10)
	w.ottla("config broker --set %s=%s", config.ClockConfirm, now)
	w.settings.set(ofBroker, "", config.ClockConfirm, now)
	if b := w.standby; b != nil {
		w.at(b.site, func() { w.ottla("config broker --set %s=%s", config.ClockConfirm, now) })
		b.settings.set(ofBroker, "", config.ClockConfirm, now)
		b.mayStop = true
	}
	w.mayWarn(true, client.RecordsDeleted, "")
	time.Sleep(6 * time.Second) // nodes compare their clocks, and retention runs
	return true
}
