package replication

import (
	"time"

	"ottla/internal/storage"
)

// failureLogInterval is the shortest time between two lines about the partitions of a fetcher.
const failureLogInterval = 5 * time.Second

// failures are the partitions of a fetcher that keep failing and are not logged yet.
// Thousands may fail for one reason, so they share a line.
type failures struct {
	count int
	first storage.TopicPartition
	err   error         // the error of first
	due   time.Duration // the earliest time for the next line
}

func (fs *failures) add(tp storage.TopicPartition, err error) {
	fs.count++
	if fs.count == 1 {
		fs.first, fs.err = tp, err
	}
}

func (f *fetcher) logFailures() {
	o, fs := &f.service.o, &f.failures
	if fs.count == 0 || o.Elapsed() < fs.due {
		return
	}
	o.Log.Warn("cannot copy a partition from its leader; trying again",
		"topic", fs.first.Topic, "partition", fs.first.Partition, "other partitions", fs.count-1, "leader", f.route.leader, "error", fs.err)
	*fs = failures{due: o.Elapsed() + failureLogInterval}
}
