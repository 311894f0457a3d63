// Package repairs remembers which damaged files a node has found, and what it has done about them.
// It also remembers the truncations of records that may have been acknowledged.
//
// A node repairs its files by itself, so nothing else would tell the operator that a disk is failing.
// All parts of a node report here. Health and the metrics show the result.
package repairs

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"ottla/internal/health"
)

const (
	// maxKept is the number of repairs that a Log lists. It counts all.
	maxKept = 20
	// maxNamed is the number of repairs in the text of the finding.
	maxNamed = 3
	// warnFor is how long health reports a repair, so that a daily check sees it.
	warnFor = 24 * time.Hour
)

// Repair is one damaged file.
type Repair struct {
	// File is the path of the file or folder.
	File string
	// What says what was wrong, and what the node has done.
	What string
	At   time.Time
}

// Log has the repairs of one node since its start. All methods may be called by several goroutines.
type Log struct {
	log *slog.Logger
	now func() time.Time

	mu     sync.Mutex
	count  int64
	latest []Repair // the oldest first, and one for each file
	cuts   truncations
}

// New returns an empty Log that also writes each repair to log.
func New(log *slog.Logger, now func() time.Time) *Log { return &Log{log: log, now: now} }

// Note records a damaged file. what says what was wrong, and what the node has done.
func (l *Log) Note(file, what string) {
	l.log.Warn("found a damaged file; check the disk", "file", file, "repair", what)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.count++
	l.latest = slices.DeleteFunc(l.latest, func(r Repair) bool { return r.File == file })
	l.latest = append(l.latest[max(0, len(l.latest)+1-maxKept):], Repair{file, what, l.now()})
}

// Read returns the number of all repairs, and the latest ones, the oldest first.
func (l *Log) Read() (count int64, latest []Repair) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.count, slices.Clone(l.latest)
}

// Warnings returns one finding for the repairs and one for the truncations, each until a day after the last.
func (l *Log) Warnings(node int32) []health.Finding {
	return append(l.repairWarnings(node), l.truncationWarnings(node)...)
}

func (l *Log) repairWarnings(node int32) []health.Finding {
	count, latest := l.Read()
	if count == 0 || l.now().Sub(latest[len(latest)-1].At) > warnFor {
		return nil
	}
	var named []string
	for _, r := range latest[max(0, len(latest)-maxNamed):] {
		named = append(named, r.File+": "+r.What)
	}
	detail := strings.Join(named, "; ")
	if count > int64(len(named)) {
		detail = "the latest are " + detail
	}
	return []health.Finding{{
		Code:    health.FilesRepaired,
		Node:    &node,
		Message: fmt.Sprintf("node %d has found damaged files since its start, %d in all", node, count),
		Detail:  detail,
		Remedy:  "check the node's disk and the kernel's log, and replace the disk if it is failing. The node's log lists each file",
	}}
}
