package replication

import "ottla/internal/replica"

// loader reads the records for partitions that are catching up into the page cache, in a goroutine of
// its own. Within a request, that read would wait for the disk's scheduler, and the producers that wait
// for the response would wait too.
type loader struct {
	// done gets the finished loads. It is nil while none run.
	done chan []load
}

// load is the next read of a partition.
type load struct {
	followed *Followed
	offset   int64
	bytes    int
}

// One run of a loader ends after maxLoads partitions or loadBytes.
const maxLoads, loadBytes = 256, 2 << 20

// isLoaded tells whether the loader has read the records at the follower's position.
func (f *Followed) isLoaded() bool { return f.loadedAt == f.at.Offset }

// finish marks the partitions of a run that has ended.
func (l *loader) finish() {
	select {
	case loads := <-l.done:
		l.mark(loads)
	default:
	}
}

func (l *loader) mark(loads []load) {
	for _, load := range loads {
		load.followed.loadedAt = load.offset
	}
	l.done = nil
}

// start begins a run for the partitions that wait for one, unless one is running.
func (l *loader) start(queue []*Followed) {
	if l.done != nil {
		return
	}
	var loads []load
	for _, f := range queue {
		if f.needsLoad && !f.isLoaded() && !f.ends() && len(loads) < maxLoads {
			loads = append(loads, load{f, f.at.Offset, min(f.maxBytes, loadBytes)})
		}
	}
	if len(loads) > 0 {
		done := make(chan []load, 1)
		l.done = done
		go func() { done <- readAll(loads) }()
	}
}

// readAll returns the loads that it has done. The session's own read will meet any error again.
func readAll(loads []load) []load {
	for i, bytes := 0, 0; i < len(loads); i++ {
		if bytes >= loadBytes {
			return loads[:i]
		}
		read, _ := loads[i].followed.partition.Read(replica.ReadOptions{
			Offset: loads[i].offset, MaxBytes: loads[i].bytes, MinOne: true,
			Isolation: replica.LogEnd, CurrentLeaderEpoch: replica.NoEpoch, LastFetchedEpoch: replica.NoEpoch,
		})
		bytes += read.Records.Len()
		read.Records.Release()
	}
	return loads
}
