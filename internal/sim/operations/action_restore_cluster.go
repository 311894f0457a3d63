package operations

import (
	"maps"
	"slices"

	"ottla/internal/client"
	"ottla/internal/config"
)

// restoreCluster replaces all machines by a new one. The application goes back to the point with its cluster.
func (w *world) restoreCluster(c choice) bool {
	from, s := w.earlier(c), w.site
	cluster := s.machines[0].node.ClusterID()
	w.journal.command("# all nodes stop, and their disks are lost")
	s.stop()
	s.machines = nil
	settings := s.addMachine().settings()

	w.files["server.properties"] = ""
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		w.files["server.properties"] += key + "=" + settings[key] + "\n"
	}
	w.mustSucceed(w.execute("restore -c server.properties --cluster="+cluster+" --at "+timeText(from.time), nil))
	s.start()

	w.model, w.snapshots = from.clone(), nil
	w.settings.set(ofBroker, "", config.RetentionPaused, "true")
	w.mustWarn(true, client.RecordsLost, "")
	w.mustWarn(true, client.OffsetsOutdated, "")
	w.mayWarn(true, client.ValuesReverted, "") // the point may have a compacted topic that is gone by now
	return true
}
