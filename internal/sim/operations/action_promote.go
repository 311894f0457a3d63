package operations

import "ottla/internal/config"

// promote moves the application as planned. The model stays as it is, so nothing may be lost, skipped or repeated.
func (w *world) promote(c choice) bool {
	if !w.standby.follows() {
		return w.reverse(c)
	}
	w.moveAsPlanned(c, func() { w.mirror("promote", "--execute") })
	return true
}

// moveAsPlanned leaves it to the command to wait for the mirror, unless the operator has to look after that.
func (w *world) moveAsPlanned(c choice, command func()) {
	var running []string
	for _, name := range w.topicNames() {
		if w.settings.target(name) != "" && !w.settings.paused(name) {
			w.ottla("topic config %s --set %s=true", name, config.DelayPaused)
			running = append(running, name)
		}
	}
	w.notePauses(running)
	if w.standby.needsCare() {
		w.catchUp()
	} else {
		w.mendLink()
		w.liftQuotas()
	}
	command()
	w.changeSites()
	for _, t := range w.topics {
		t.recallTombstones()
	}
	w.compareTopics()
	w.restartDelays(c, running)
}

// restartDelays sometimes leaves that to the remedies, so that other actions meet paused topics.
func (w *world) restartDelays(c choice, names []string) {
	if c.IntN(4) == 0 {
		return
	}
	for _, name := range names {
		w.startAndAwait(name)
	}
}
