package client

import (
	"errors"
	"fmt"
	"hash/crc32"
	"hash/fnv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Partitioners names the default partitioners of the clients. franz-go has Java's.
var Partitioners = []string{"java", "librdkafka", "sarama"}

func keyHasher(partitioner string) (kgo.PartitionerHasher, error) {
	switch partitioner {
	case "java":
		java := kgo.StickyKeyPartitioner(nil).ForTopic("") // it keeps no state for records with a key
		return func(key []byte, partitions int) int { return java.Partition(&kgo.Record{Key: List(key)}, partitions) }, nil
	case "librdkafka":
		return func(key []byte, partitions int) int { return int(crc32.ChecksumIEEE(key) % uint32(partitions)) }, nil
	case "sarama":
		return kgo.SaramaCompatHasher(fnv1a), nil
	}
	return nil, fmt.Errorf("the partitioner %.40q is not one of %s", partitioner, strings.Join(Partitioners, ", "))
}

func fnv1a(key []byte) uint32 {
	h := fnv.New32a()
	_, _ = h.Write(key) // it never fails
	return h.Sum32()
}

// partitionerOption makes a producer choose the partitions of keys as one of Partitioners does.
// It spreads records without a key as franz-go does by default.
func partitionerOption(partitioner string) (kgo.Opt, error) {
	const bytesPerPartition = 64 << 10
	hasher, err := keyHasher(partitioner)
	if err != nil {
		return nil, err
	}
	return kgo.RecordPartitioner(kgo.UniformBytesPartitioner(bytesPerPartition, true, true, hasher)), nil
}

// partitionOf is the only partition to which a client writes a key.
func partitionOf(partitioner string, key []byte, partitions int) (int32, error) {
	hasher, err := keyHasher(partitioner)
	if err != nil {
		return 0, err
	}
	if partitioner == "librdkafka" && len(key) == 0 {
		return 0, errors.New("librdkafka sends a record with an empty key to any partition. Leave out the partitioner")
	}
	return int32(hasher(key, partitions)), nil
}

// JavaPartition is the partition that Java's producer chooses for a key.
func JavaPartition(key []byte, partitions int) int32 {
	return int32(kgo.StickyKeyPartitioner(nil).ForTopic("").Partition(&kgo.Record{Key: key}, partitions))
}
