package main

import (
	"cmp"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
)

// lockOrder is the order of all mutexes of storage, replica and replication. A goroutine that holds a
// lock may wait only for locks on later lines. The package comment of storage gives the reasons.
var lockOrder = []string{
	// Another goroutine may release this lock, which xsync.Ordered allows only for the first line.
	"replication.FollowerSession.busy",

	// These locks may be held during I/O.
	"replica.Manager.applying replication.readAhead.sending storage.loadDir.limiting",
	"storage.dir.movingPoints storage.producerLimit.trimming",
	"storage.Log.reshaping",
	"storage.Log.write",
	"storage.Log.flushing",
	"storage.journal.maintaining storage.dir.lowering",
	"storage.Log.syncing storage.flusher.syncingJournaled storage.journal.mu storage.dir.writing storage.segment.sending storage.incompleteMark.mu",
	"storage.Log.naming storage.bufferedFile.writing logfile.File.opening",
	"storage.reserve.mu",

	// These locks guard only memory, although releasing a file under Log.mu may close a descriptor.
	"replica.Manager.mu replication.FollowerSession.reporting replication.acceptedLoss.mu",
	"replication.Service.mu",
	"replica.Partition.mu replication.fetcher.mu",
	"replica.activeList.mu replica.Waiter.mu replica.Pending.mu replica.cuts.mu replication.proposals.mu",
	"storage.members.mu storage.flushTimer.mu",
	"storage.Manager.mu storage.flusher.mu storage.background.mu storage.journalSpeed.mu",
	"storage.Log.mu storage.Cleaner.mu",
	"storage.dir.mu storage.bufferedFile.mu logfile.FileCache.mu storage.env.mu storage.trash.mu storage.counter.mu storage.SlowDisk.mu",
}

var (
	orderedFile = regexp.MustCompile(`^(storage|replica|replication)/.*\.go$`)
	// ownerOrMutex matches a comment, the name of a type or function, or the name and the type of a mutex.
	ownerOrMutex = regexp.MustCompile(`(?m)//.*|^(?:type|func(?: \(.*?\))?) (\w+)|(\w*) *\b(x?sync\.\w*Mutex)\b`)
)

// nodeOverlay returns the files of the folder internal with their mutants, and with an xsync.Ordered
// in place of each mutex of lockOrder. A mutex without a place in the order is an error.
func nodeOverlay(internal fs.FS) (map[string]string, error) {
	files, err := mutantOverlay(internal)
	if err != nil {
		return nil, err
	}
	ranks := map[string]int{}
	for rank, line := range lockOrder {
		for name := range strings.FieldsSeq(line) {
			ranks[name] = rank
		}
	}
	err = fs.WalkDir(internal, ".", func(file string, _ fs.DirEntry, err error) error {
		if err != nil || !orderedFile.MatchString(file) || strings.HasSuffix(file, "_test.go") {
			return err
		}
		text, err := fs.ReadFile(internal, file)
		if err == nil {
			files[file], err = orderLocks(file, cmp.Or(files[file], string(text)), ranks)
		}
		return err
	})
	if err == nil && len(ranks) > 0 {
		err = fmt.Errorf("the mutexes %v are gone: remove them from internal/sim/driver/lock_order.go", slices.Sorted(maps.Keys(ranks)))
	}
	return files, err
}

// orderLocks replaces the mutexes of one file, and deletes them from ranks. Lines keep their numbers.
func orderLocks(file, text string, ranks map[string]int) (_ string, err error) {
	var owner, places string
	text = ownerOrMutex.ReplaceAllStringFunc(text, func(found string) string {
		match := ownerOrMutex.FindStringSubmatch(found)
		if owner = cmp.Or(match[1], owner); match[3] == "" {
			return found
		}
		name, place := path.Base(path.Dir(file))+"."+owner+"."+match[2], "placeOf_"+owner+"_"+match[2]
		rank, known := ranks[name]
		if !known {
			err = fmt.Errorf("%s: the mutex %s has no place in the order of locks: add it to internal/sim/driver/lock_order.go", file, name)
		}
		delete(ranks, name)
		places += fmt.Sprintf("type %[1]s struct{}\nfunc (%[1]s) Place() (int, string) { return %d, %q }\n", place, rank, name)
		return fmt.Sprintf("%s ordered.Ordered[%s, %s]", match[2], match[3], place)
	})
	if places != "" {
		text = packageClause.ReplaceAllString(text, `$0; import ordered "ottla/internal/xsync"`) + places
	}
	return text, err
}
