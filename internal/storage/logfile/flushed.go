package logfile

import (
	"fmt"
	"hash/fnv"
)

// PointsKey is the key of the line with HashPoints in FlushedFile and RecentFlushedFile. Such a file is
// valid only while the recovery points on disk have that hash. The key is not a valid topic name.
var PointsKey = PartitionKey{Topic: "/recovery-points"}

// HashPoints returns a hash of recovery points that is not negative.
func HashPoints(points map[PartitionKey]int64) int64 {
	var sum uint64
	for key, offset := range points {
		h := fnv.New64a()
		fmt.Fprintf(h, "%s-%d %d", key.Topic, key.Partition, offset)
		sum += h.Sum64() // independent of the order
	}
	return int64(sum >> 1)
}
