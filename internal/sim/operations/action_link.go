package operations

import (
	"strings"
	"time"
)

// disturbLink cuts the link between the sites, or makes it slow. That lasts until an action needs the mirror.
func (w *world) disturbLink(c choice) bool {
	network := w.site.network
	if c.IntN(2) == 0 {
		w.journal.command("# the link between the sites is cut")
		for _, here := range w.site.machines {
			for _, there := range w.standby.machines {
				network.Cut(here.name(), there.name())
				network.Cut(there.name(), here.name())
			}
		}
		return true
	}
	latency, a, b := time.Duration(100+c.IntN(900))*time.Millisecond, w.site.prefix, w.standby.prefix
	w.journal.command("# the link between the sites takes %v each way", latency)
	network.SetLatency(func(from, to string) time.Duration {
		if strings.HasPrefix(from, a) && strings.HasPrefix(to, b) || strings.HasPrefix(from, b) && strings.HasPrefix(to, a) {
			return latency
		}
		return 0
	})
	return true
}

// pauseMirror mostly pauses one topic, which is then far behind the others.
func (w *world) pauseMirror(c choice) bool {
	b, flags := w.standby, ""
	if !b.follows() || len(b.paused) > 0 {
		return false
	}
	if c.IntN(4) > 0 {
		flags = "--topic " + c.topic
	}
	w.mirror("pause", flags)
	b.paused = append(b.paused, flags)
	return true
}

func (w *world) mendLink() {
	w.journal.command("# the link between the sites works")
	w.site.network.HealAll()
	w.site.network.SetLatency(nil)
	for _, flags := range w.standby.paused {
		w.mirror("resume", flags)
	}
	w.standby.paused = nil
}
