package config

import (
	"cmp"
	"fmt"
	"math"
	"strings"
)

// MemoryShare is a use of memory that has its part of ottla.memory.max.
type MemoryShare int

// The shares. memoryShares describes them.
const (
	MemoryRequests MemoryShare = iota
	MemoryResponses
	MemoryNodeListeners
	MemoryLargestResponse
	MemoryWaitingRequests
	MemoryTLS
	MemoryLogins
	MemoryFetchSessions
	MemoryGroups
	MemoryGroupResponses
	MemoryTransactions
	MemoryShareSessions
	MemoryShareStates
	MemoryScrape
	MemoryBucketCache
	MemoryBucketIndexes
	MemoryHTTP
)

// memoryParts is the unit of the shares.
const memoryParts = 128

// The shares are limits, not reservations, and add up to more than the whole.
//
// Rejected: shrinking them until all fit at once. Hardly a node fills more than two, and each
// would refuse clients while most of the memory is free.
var memoryShares = [...]struct {
	parts int64
	// In MiB; 0 is no limit. unknown applies if ottla.memory.max is not known.
	least, most, unknown int64
	use                  string
}{
	// 128 MiB hold batches of 100 KB from a thousand producers at once. More would only be
	// filled by producers that send faster than the disk writes.
	MemoryRequests:      {16, 0, 128, 128, "requests of clients"},
	MemoryResponses:     {4, 0, 32, 32, "responses of more than 64 KiB, and buffers for sending records"},
	MemoryNodeListeners: {20, 0, 160, 160, "both again, half for the controller listener and half for a separate listener between brokers"},
	// 64 MiB hold the metadata of 500,000 partitions.
	MemoryLargestResponse: {4, 64, 0, 64, "one response while it is built"},
	// 32 MiB hold 20,000 consumers of one partition.
	MemoryWaitingRequests: {4, 32, 0, 32, "requests that wait for other clients"},
	MemoryTLS:             {16, 8, 0, 0, "TLS connections, 32 KiB each"},
	MemoryLogins:          {8, 0, 1024, 1024, "connections that have not logged in, 64 KiB each, divided among the secured listeners"},
	MemoryFetchSessions:   {8, 0, 0, 0, "fetch sessions"},
	MemoryGroups:          {20, 0, 0, 512, "groups"},
	MemoryGroupResponses:  {4, 0, 0, 64, "responses of group coordinators that wait for a commit"},
	MemoryTransactions:    {8, 0, 0, 256, "transactional ids"},
	MemoryShareSessions:   {8, 0, 0, 256, "sessions and open partitions of share groups"},
	MemoryShareStates:     {4, 0, 0, 256, "stored states of share groups"},
	MemoryScrape:          {4, 16, 0, 128, "one answer of `/metrics`"},
	MemoryBucketCache:     {16, 16, 1024, 256, "downloads from [the bucket](object-storage.md#tiered-topics), unless `ottla.bucket.cache.bytes` is set"},
	MemoryBucketIndexes:   {1, 4, 64, 16, "the indexes of those downloads"},
	MemoryHTTP:            {8, 32, 512, 128, "[records over HTTP](rest.md#limits)"},
}

// Of returns the bytes of the share, for a value of ottla.memory.max.
func (m MemoryShare) Of(total int64) int64 {
	s := &memoryShares[m]
	if total <= 0 {
		return cmp.Or(s.unknown<<20, math.MaxInt64)
	}
	return min(max(total/memoryParts*s.parts, s.least<<20, 1), cmp.Or(s.most<<20, math.MaxInt64))
}

// MemoryForPartitions returns the bytes that the shares leave for partitions, or else an eighth, up to 128 MiB.
func MemoryForPartitions(total int64) int64 {
	if total <= 0 {
		return math.MaxInt64
	}
	left := total
	for m := range MemoryShare(len(memoryShares)) {
		left -= m.Of(total)
	}
	return max(left, min(total/8, 128<<20))
}

// Beside returns the bytes of the share, in proportion to the given memory for requests.
func (m MemoryShare) Beside(requests int64) int64 {
	return min(requests, math.MaxInt64/memoryParts) * memoryShares[m].parts / memoryShares[MemoryRequests].parts
}

func memoryMarkdown() string {
	var out strings.Builder
	out.WriteString("\n## Memory\n\nEach use has its share of `ottla.memory.max`. A share is a limit, not a reservation.\n" +
		"`queued.max.request.bytes` replaces the first share, and the next two follow in proportion.\n" +
		"[Limits](differences.md#limits-that-kafka-does-not-have) says what clients see when a share is used up.\n\n" +
		"| use | share | at least | at most | if the memory is unknown | of 256 MiB | of 1 GiB |\n|---|---|---|---|---|---|---|\n")
	size := func(mib int64) string {
		if mib == 0 {
			return "–"
		}
		return fmt.Sprint(mib, " MiB")
	}
	for m, s := range memoryShares {
		fmt.Fprintf(&out, "| %s | %d/%d | %s | %s | %s | %s | %s |\n", s.use, s.parts, memoryParts, size(s.least), size(s.most), size(s.unknown),
			size(MemoryShare(m).Of(256<<20)>>20), size(MemoryShare(m).Of(1<<30)>>20))
	}
	return out.String() + memoryRest
}

const memoryRest = `
The shares add up to more than the whole, because hardly a node fills many at once.

[Performance](performance.md#memory) lists the smaller uses that the limit does not bound.
`
