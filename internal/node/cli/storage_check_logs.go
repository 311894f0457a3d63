package cli

import (
	"encoding/binary"

	"ottla/internal/client"
)

// internalTopics counts groups and open transactions. They are in the logs of
// Kafka's internal topics.
func (c *checker) internalTopics(groups, transactions liveRecords) {
	c.countGroups(groups)
	for _, value := range transactions {
		if openTransaction(value) {
			c.result.Counts.OpenTransactions++
		}
	}
	counts := c.result.Counts
	if counts.OpenTransactions > 0 {
		c.note("", "the logs have %s. A transaction is aborted at its timeout, unless its producer ends it", client.CountOf(counts.OpenTransactions, "open transaction"))
	}
}

// liveRecords holds the newest value of each key of a compacted topic. Only the
// first bytes of a value are kept.
type liveRecords map[string][]byte

// keptOfValue is how many bytes of a value are kept. openTransaction needs no
// more.
const keptOfValue = 32

func (l liveRecords) add(key, value []byte) {
	if value == nil {
		delete(l, string(key))
		return
	}
	l[string(key)] = append([]byte(nil), value[:min(len(value), keptOfValue)]...)
}

// The key types in __consumer_offsets: the first two bytes of each key. The
// group id follows.
const (
	lastConsumerKey = 8 // offsets, classic and consumer groups
	firstShareKey   = 9
	lastShareKey    = 15
	regexpKey       = 16 // of a consumer group
)

// countGroups counts the groups of each type that have a record.
func (c *checker) countGroups(records liveRecords) {
	consumer, share, streams := map[string]bool{}, map[string]bool{}, map[string]bool{}
	for key := range records {
		if len(key) < 4 {
			continue
		}
		kind, size := binary.BigEndian.Uint16([]byte(key)), int(binary.BigEndian.Uint16([]byte(key[2:])))
		if len(key) < 4+size {
			continue
		}
		group := key[4 : 4+size]
		switch {
		case kind <= lastConsumerKey || kind == regexpKey:
			consumer[group] = true
		case kind >= firstShareKey && kind <= lastShareKey:
			share[group] = true
		default:
			streams[group] = true
		}
	}
	c.result.Counts.Groups, c.result.Counts.ShareGroups, c.result.Counts.StreamsGroups = len(consumer), len(share), len(streams)
}

// openTransaction reads the status of a TransactionLogValue: version int16,
// producer id int64, epoch int16, timeout int32, status int8.
func openTransaction(value []byte) bool {
	const statusAt = 2 + 8 + 2 + 4
	if len(value) <= statusAt {
		return false
	}
	switch value[statusAt] {
	case 1, 2, 3, 7: // Ongoing, PrepareCommit, PrepareAbort, PrepareEpochFence
		return true
	}
	return false
}
