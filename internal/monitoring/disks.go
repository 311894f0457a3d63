package monitoring

import (
	"github.com/prometheus/client_golang/prometheus"

	"ottla/internal/iosched"
	"ottla/internal/storage"
)

// diskIO emits the work of a disk, under the path of its first log dir.
func (s *scrape) diskIO(d storage.Disk) {
	dir := label(d.Dirs[0])
	for kind := range iosched.NumKinds {
		c, labels := d.Kinds[kind], []string{"dir", dir, "kind", kind.String()}
		s.counter("ottla_disk_operations_total", "Steps of work on a disk. The kernel may split one.", c.Operations, labels...)
		s.counter("ottla_disk_bytes_total", "Bytes of records and of the journal that were read from or written to a disk.", c.Bytes, labels...)
		s.out.sample("ottla_disk_wait_seconds_total", "Time that background work has waited for its turn.", prometheus.CounterValue, c.Waited.Seconds(), labels)
	}
	s.gauge("ottla_disk_flush_latency_seconds", "Mean time of the latest flushes of a disk; 0 without any.", d.FlushLatency.Seconds(), "dir", dir)
	s.gauge("ottla_disk_flush_base_latency_seconds", "The estimated time of a flush without background work.", d.BaseLatency.Seconds(), "dir", dir)
	s.gauge("ottla_disk_budget_operations_per_second", "Operations that the node takes a disk to allow: as learned, or 85 % of the stated limit.", d.Budget.Operations, "dir", dir)
	s.gauge("ottla_disk_budget_bytes_per_second", "Bandwidth that the node takes a disk to have: as learned, or 85 % of the stated limit.", d.Budget.Bytes, "dir", dir)
	s.gauge("ottla_disk_window_bytes", "Bytes of background work that may be in flight.", float64(d.Window), "dir", dir)
	s.gauge("ottla_disk_waiting_operations", "Steps of background work that wait for their turn.", float64(d.Waiting), "dir", dir)
	s.gauge("ottla_journal_bytes", "Size of the journals on a disk.", float64(d.JournalBytes), "dir", dir)
	bypassed := 0.0
	if d.JournalBypassed {
		bypassed = 1
	}
	s.gauge("ottla_journal_bypassed", "1 while a disk is too busy to write records to the journal, too.", bypassed, "dir", dir)
}
