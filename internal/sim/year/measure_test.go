//go:build unix

package year

import (
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"runtime/pprof"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing/synctest"
	"time"
)

// figures has values by name. A name may have a detail after a colon, as in "disk bytes: events".
type figures map[string]float64

func (f figures) add(other figures, weight float64) {
	for name, value := range other {
		f[name] += weight * value
	}
}

func (w *world) machines() []*machine { return slices.Concat(w.main.machines, w.standby.machines) }

// scrape reads the metrics of all nodes. Some series end only if that happens regularly.
func (w *world) scrape() figures {
	f := figures{}
	for _, m := range w.machines() {
		addMetrics(f, string(w.request(m, http.MethodGet, "/metrics", "")))
	}
	return f
}

// measure adds the other figures of this moment to those of a scrape. The figures of the process
// include the standby and the steady clients.
func (w *world) measure(f figures) figures {
	synctest.Wait() // now no node changes a file
	for _, m := range w.machines() {
		w.addFiles(f, m.dir, "files", "disk bytes", kindOnDisk)
		for _, count := range m.node.Clients() {
			f["connections"] += float64(count)
		}
	}
	w.addFiles(f, w.bucket(), "objects", "bucket bytes", kindInBucket)
	runtime.GC()
	runtime.GC() // the second empties the pools
	var memory runtime.MemStats
	runtime.ReadMemStats(&memory)
	f["heap bytes"] = float64(memory.HeapAlloc) - f["budget: activity"] // which would hide other growth
	f["goroutines"], f["descriptors"] = float64(runtime.NumGoroutine()), float64(len(must(os.ReadDir("/dev/fd"))))
	return f
}

// storedBudgets count what outlives the requests of clients.
var storedBudgets = regexp.MustCompile(`^ottla_budget_used\{budget="(activity|groups|group_configs|transactional_ids|share_states|share_memory|schemas|parsed_schemas|partitions)".* (\S+)\n`)

func addMetrics(f figures, text string) {
	for line := range strings.Lines(text) {
		if line[0] != '#' {
			f["series"]++
		}
		if match := storedBudgets.FindStringSubmatch(line); match != nil {
			f["budget: "+match[1]] += must(strconv.ParseFloat(match[2], 64))
		}
	}
}

// addFiles counts the files and folders below root, and their bytes by kind.
func (w *world) addFiles(f figures, root, count, size string, kind func(path string) string) {
	w.check(fs.WalkDir(os.DirFS(root), ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		f[count]++
		info, err := entry.Info()
		if err == nil && !entry.IsDir() {
			f[size+": "+kind(path)] += float64(info.Size())
		}
		return err
	}))
}

// kindOnDisk returns the topic of a file. Otherwise a large topic would hide the growth of a small one.
func kindOnDisk(path string) string {
	folder, _, inFolder := strings.Cut(path, "/")
	switch topic := partitionSuffix.ReplaceAllString(folder, ""); {
	case isInventory(path):
		return "inventories"
	case !inFolder:
		return "outside topics"
	case strings.HasPrefix(topic, "team"):
		return "topics of teams"
	default:
		return topic
	}
}

var partitionSuffix = regexp.MustCompile(`-\d+(\..*)?$`)

// kindInBucket returns the folder below those of the cluster.
func kindInBucket(path string) string {
	if parts := strings.Split(path, "/"); len(parts) > 3 {
		return parts[2]
	}
	return "other"
}

// cpuTime is that of the process. Virtual time does not pass while a node works, so it cannot measure a cost.
func cpuTime() time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		panic(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// cost returns the CPU time of the process during a call, and the number of its allocations, which has less noise.
func cost(do func()) (milliseconds, allocations float64) {
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	began := cpuTime()
	do()
	took := cpuTime() - began
	runtime.ReadMemStats(&after)
	return took.Seconds() * 1000, float64(after.Mallocs - before.Mallocs)
}

// measureIdle returns the cost of the cheapest of some quiet periods. The others may meet the weekly job or a compaction.
func (w *world) measureIdle() figures {
	w.idle.Store(true)
	defer w.idle.Store(false)
	var times, counts []float64
	for range 4 {
		took, allocations := cost(func() { time.Sleep(day / 2) })
		times, counts = append(times, took), append(counts, allocations)
	}
	return figures{"idle CPU ms": slices.Min(times), "idle allocations": slices.Min(counts)}
}

// measureStart returns the cost of the cheapest of some starts of a node, until it is ready.
func (w *world) measureStart() figures {
	m := w.main.machines[2]
	var times, reads []float64
	for range 3 {
		w.check(m.node.Close())
		m.disk.bytesRead.Store(0)
		took, _ := cost(func() { w.check(m.start(w.log)) })
		times, reads = append(times, took), append(reads, float64(m.disk.bytesRead.Load()))
		w.awaitHealth(w.main)
	}
	return figures{"start CPU ms": slices.Min(times), "start bytes read": slices.Min(reads)}
}

func (w *world) writeHeapProfile() {
	if *keep != "" {
		file := must(os.Create(filepath.Join(w.dir, fmt.Sprintf("heap-%d.prof", w.today))))
		w.check(pprof.WriteHeapProfile(file), file.Close())
	}
}
