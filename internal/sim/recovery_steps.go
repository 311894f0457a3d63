package sim

import (
	"cmp"
	"errors"
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"ottla/internal/datadir"
	"ottla/internal/sim/plan"
	"ottla/internal/storage/logfile"
	"ottla/internal/testkit/damage"
	"ottla/internal/vfs"
)

// nodeSteps are the steps of the profile Recovery that happen to a node. A step that is not possible
// does nothing, so any part of a plan is a plan.
var nodeSteps = map[plan.Kind]func(*machine, plan.Operation){
	plan.Stop:         (*machine).halt,
	plan.Kill:         (*machine).halt,
	plan.PowerLoss:    (*machine).halt,
	plan.Start:        func(m *machine, _ plan.Operation) { m.resume() },
	plan.CrashInStart: (*machine).crashInStart,
	plan.StayAway:     whileDown((*machine).stayAway),
	plan.DamageFile:   whileDown((*machine).damageKind),
	plan.RaiseStart:   whileDown((*machine).raiseStart),
	plan.LoseFolder:   whileDown((*machine).loseFolder),
	plan.LoseMetadata: whileDown((*machine).loseSpareMetadata),
	plan.DropEmpty:    whileDown((*machine).dropEmpty),
	plan.AddLogDir:    whileDown(func(m *machine, _ plan.Operation) { m.addLogDir() }),
	plan.MoveFolders:  whileDown((*machine).moveFolders),
}

// endsWithStart matches the first part of a checkpoint, up to a digit of a partition's offset.
var endsWithStart = regexp.MustCompile(`\ntopic\d+ 0 \d+$`)

// mishaps is what the steps have done to a machine.
type mishaps struct {
	away, haltedCleanly bool
	// older are its files after the first records. recorded are those that it knew to be durable when it ended.
	older, recorded damage.Files
	// hurt has the names of the folders in which a step has changed a file.
	hurt map[string]bool
}

// halt ends the node, and keeps it down. Two crashes of three come when it has noted what it has flushed.
func (m *machine) halt(o plan.Operation) {
	if m.keptDown > 0 {
		return
	}
	m.recorded = nil
	if o.Kind != plan.Stop && o.Seed%3 > 0 {
		m.recorded = m.awaitRecorded(o)
	}
	m.keptDown, m.haltedCleanly = 1, false
	switch o.Kind {
	case plan.Kill:
		m.kill()
	case plan.PowerLoss:
		m.losePower(o.Seed)
	default:
		m.haltedCleanly = m.shutDown()
	}
	if m.haltedCleanly {
		m.recorded = m.readFiles(m.disk.mem)
	}
}

// resume starts the node, unless it is away.
func (m *machine) resume() {
	if !m.away {
		m.keptDown = 0
		m.start()
	}
}

// crashInStart leaves the node down. One that waits for the others crashes after some seconds.
func (m *machine) crashInStart(o plan.Operation) {
	if m.keptDown == 0 || m.away {
		return
	}
	left, reached := 1+int(o.Seed/4%40), make(chan struct{})
	defer set(&m.disk.beforeSync, func(string) {
		left--
		if left == 0 {
			close(reached)
		}
	})()
	m.resume()
	select {
	case <-reached:
	case <-time.After(8 * time.Second):
	}
	m.keptDown, m.haltedCleanly = 1, false
	if o.Seed/160%2 == 0 {
		m.losePower(o.Seed)
	}
	m.kill()
}

// whileDown makes a step of a change to a stopped node. The change must take no time, so that only it
// can have destroyed the copies that are missing afterwards.
func whileDown(change func(*machine, plan.Operation)) func(*machine, plan.Operation) {
	return func(m *machine, o plan.Operation) {
		m.halt(plan.Operation{Kind: plan.Stop})
		m.disk.mem = m.copyDisk() // without the locks of a killed process
		m.excusing(func() { change(m, o) })
	}
}

func (m *machine) stayAway(plan.Operation) { m.away = m.hasSpareMetadata() }

// hasSpareMetadata tells whether another node that will run has undamaged metadata. Records without
// metadata cannot be served, so the steps leave one copy of it.
func (m *machine) hasSpareMetadata() bool {
	return slices.ContainsFunc(m.machines, func(other *machine) bool { return other != m && !other.away && !other.hurt[path.Base(metadataDir)] })
}

// harm applies a change, and notes the folders that it touches.
func (m *machine) harm(c damage.Change) {
	m.apply(c)
	for _, name := range slices.Concat(slices.Collect(maps.Keys(c.Written)), c.Removed) {
		m.hurt[path.Base(path.Dir(name))] = true
	}
}

// damageKind damages one file of a kind in each folder that has one.
func (m *machine) damageKind(o plan.Operation) {
	files := m.readFiles(m.disk.mem)
	byKind := files.ByKind()
	kinds := slices.Sorted(maps.Keys(byKind))
	kind := cmp.Or(o.File, kinds[m.rand.IntN(len(kinds))])
	folders := map[string][]string{}
	for _, name := range byKind[kind] {
		folders[path.Dir(name)] = append(folders[path.Dir(name)], name)
	}
	for _, folder := range slices.Sorted(maps.Keys(folders)) {
		for range 20 {
			name := folders[folder][m.rand.IntN(len(folders[folder]))]
			fault := cmp.Or(damage.Fault(o.Fault), damage.Faults[m.rand.IntN(len(damage.Faults))])
			if c, ok := files.Draw(m.rand, fault, name, m.older); ok && detectable(c, fault, files, m.recorded) && m.maySuffer(name, fault, c, files) {
				m.result.Coverage["damaged:"+kind]++
				m.harm(c)
				break
			}
		}
	}
}

// maySuffer spares the last copy of the metadata, except where a snapshot covers its log. It also spares
// the files for which a partition's only replica needs a remedy that the operator does not know.
func (m *machine) maySuffer(name string, fault damage.Fault, c damage.Change, files damage.Files) bool {
	switch base := path.Base(name); {
	case path.Dir(name) == metadataDir && !m.hasSpareMetadata():
		return logfile.InventoryMarkID(base) != 0 && fault == damage.Delete ||
			path.Ext(name) == logfile.LogSuffix && fault == damage.Flip && !m.hurt[path.Base(metadataDir)] && belowSnapshot(name, c, files)
	case base == logfile.MetaPropertiesFile: // one that the operator has just written has no copy yet
		return files[path.Join(path.Dir(name), logfile.MetaCopyFile)] != nil
	case base == logfile.JournalFile, base == logfile.PartitionMetadataFile, base == logfile.ExpiryFile:
		return !slices.ContainsFunc(m.ledger, func(t *topicLedger) bool { return slices.Equal(t.replicas, []int32{m.id}) })
	}
	return true
}

// belowSnapshot tells whether a flip in the metadata log hits a batch that the newest snapshot covers.
func belowSnapshot(name string, c damage.Change, files damage.Files) bool {
	var covered int64
	for _, snapshot := range files.ByKind()["metadata/N-N.checkpoint"] {
		offset, _, _ := strings.Cut(path.Base(snapshot), "-")
		covered, _ = strconv.ParseInt(offset, 10, 64)
	}
	return batchEnd(files[name], commonPrefix(files[name], c.Written[name])) <= covered
}

// raiseStart draws flips until one would delete records. Most others only make the file unreadable.
func (m *machine) raiseStart(plan.Operation) {
	files, name := m.readFiles(m.disk.mem), path.Join(dataDir, logfile.StartOffsetsFile)
	for range 1000 {
		c, ok := files.Draw(m.rand, damage.Flip, name, nil)
		if at := commonPrefix(files[name], c.Written[name]); ok && c.Written[name][at] > files[name][at] && endsWithStart.Match(c.Written[name][:at+1]) {
			m.harm(c)
			return
		}
	}
}

func (m *machine) loseSpareMetadata(plan.Operation) {
	if m.hasSpareMetadata() {
		m.removeFolder(metadataDir)
	}
}

// loseFolder spares a node that has crashed before it could note that its folders have records.
func (m *machine) loseFolder(o plan.Operation) {
	if folders := m.partitionFolders(); len(folders) > 0 && m.recorded != nil {
		m.removeFolder(folders[o.Seed%uint64(len(folders))])
	}
}

func (m *machine) removeFolder(folder string) {
	m.logf("DAMAGE on %s: %s is removed", m.name, folder)
	m.damaged, m.hurt[path.Base(folder)] = true, true
	m.must(m.disk.mem.RemoveAll(folder), m.disk.mem.SyncDir(path.Dir(folder)))
}

// dropEmpty needs a clean stop: after a crash, a segment may be empty because its records are in the journal.
func (m *machine) dropEmpty(plan.Operation) {
	files := m.readFiles(m.disk.mem)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if c, _ := files.Draw(m.rand, damage.Delete, name, nil); m.haltedCleanly && len(files[name]) == 0 {
			m.harm(c)
		}
	}
}

// partitionFolders lists the folders of the topics in all log dirs.
func (m *machine) partitionFolders() (folders []string) {
	for _, dir := range m.logDirs() {
		for _, t := range m.ledger {
			if _, err := m.disk.mem.Stat(path.Join(dir, t.folder())); err == nil {
				folders = append(folders, path.Join(dir, t.folder()))
			}
		}
	}
	return folders
}

func (m *machine) addLogDir() {
	dirs := m.logDirs()
	m.own["log.dirs"] = strings.Join(append(dirs, "/new"+strings.Repeat("er", len(dirs)-1)), ",")
}

// moveFolders moves each folder to the next log dir. The manual allows that after a clean stop.
func (m *machine) moveFolders(o plan.Operation) {
	meta, err := logfile.ReadMetaProperties(m.disk.mem, dataDir)
	if !m.haltedCleanly || err != nil {
		return
	}
	if len(m.logDirs()) == 1 || o.Seed%2 == 0 {
		m.addLogDir()
	}
	disk, dirs := m.disk.mem, m.logDirs()
	for _, folder := range m.partitionFolders() {
		to := dirs[(slices.Index(dirs, path.Dir(folder))+1)%len(dirs)]
		if _, err := disk.Stat(to); err != nil { // a node asks for this file in a dir that has data
			text := "version=1\nnode.id=" + strconv.Itoa(int(m.id)) + "\ncluster.id=" + meta.ClusterID + "\ndirectory.id=" + logfile.FormatID(datadir.NewUUID(m.rand)) + "\n"
			m.must(disk.MkdirAll(to, 0o755), disk.SyncDir("/"), vfs.WriteFileAtomic(disk, path.Join(to, logfile.MetaPropertiesFile), []byte(text), 0o644))
		}
		m.logf("%s on %s moves to %s", folder, m.name, to)
		m.must(disk.Rename(folder, path.Join(to, path.Base(folder))), disk.SyncDir(to), disk.SyncDir(path.Dir(folder)))
	}
	m.recorded = m.readFiles(disk)
}

// must fails the run if the simulator could not change a disk.
func (m *machine) must(results ...error) {
	if err := errors.Join(results...); err != nil {
		m.fail("operator", "on %s: %v", m.name, err)
	}
}
