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
)

// memoryParts is the sum of the parts of all shares.
const memoryParts = 32

var memoryShares = [...]struct {
	parts int64
	// In MiB; 0 is no limit. unknown applies if ottla.memory.max is not known.
	least, most, unknown int64
	use                  string
}{
	// 128 MiB hold batches of 100 KB from a thousand producers at once. More would only be
	// filled by producers that send faster than the disk writes.
	MemoryRequests:      {4, 0, 128, 128, "requests of clients"},
	MemoryResponses:     {1, 0, 32, 32, "responses of more than 64 KiB, and buffers for sending records"},
	MemoryNodeListeners: {5, 0, 160, 160, "both again, half for the controller listener and half for a separate listener between brokers"},
	// 64 MiB hold the metadata of 500,000 partitions.
	MemoryLargestResponse: {1, 64, 0, 64, "one response while it is built"},
	// 32 MiB hold 20,000 consumers of one partition.
	MemoryWaitingRequests: {1, 32, 0, 32, "requests that wait for other clients"},
	MemoryTLS:             {4, 8, 0, 0, "TLS connections, 32 KiB each"},
	MemoryLogins:          {2, 0, 1024, 1024, "connections that have not logged in, 64 KiB each, divided among the secured listeners"},
	MemoryFetchSessions:   {2, 0, 0, 0, "fetch sessions"},
	MemoryGroups:          {5, 0, 0, 512, "groups"},
	MemoryGroupResponses:  {1, 0, 0, 64, "responses of group coordinators that wait for a commit"},
	MemoryTransactions:    {2, 0, 0, 256, "transactional ids"},
	MemoryShareSessions:   {2, 0, 0, 256, "sessions and open partitions of share groups"},
	MemoryShareStates:     {1, 0, 0, 256, "stored states of share groups"},
	MemoryScrape:          {1, 16, 0, 128, "one answer of `/metrics`"},
}

// Of returns the bytes of the share, for a value of ottla.memory.max.
func (m MemoryShare) Of(total int64) int64 {
	s := &memoryShares[m]
	if total <= 0 {
		return cmp.Or(s.unknown<<20, math.MaxInt64)
	}
	return min(max(total/memoryParts*s.parts, s.least<<20, 1), cmp.Or(s.most<<20, math.MaxInt64))
}

// Beside returns the bytes of the share, in proportion to the given memory for requests.
func (m MemoryShare) Beside(requests int64) int64 {
	return min(requests, math.MaxInt64/memoryParts) * memoryShares[m].parts / memoryShares[MemoryRequests].parts
}

func memoryMarkdown() string {
	var out strings.Builder
	out.WriteString("\n## Memory\n\nEach use has its share of `ottla.memory.max`. A share is a limit, not a reservation. Below 2 GiB the minimums can\n" +
		"exceed the whole. `queued.max.request.bytes` replaces the first share, and the next two follow in proportion.\n" +
		"[Limits](differences.md#limits-that-kafka-does-not-have) says what clients see when a share is used up.\n\n" +
		"| use | share | at least | at most | if the memory is unknown |\n|---|---|---|---|---|\n")
	size := func(mib int64) string {
		if mib == 0 {
			return "–"
		}
		return fmt.Sprint(mib, " MiB")
	}
	for _, s := range memoryShares {
		fmt.Fprintf(&out, "| %s | %d/%d | %s | %s | %s |\n", s.use, s.parts, memoryParts, size(s.least), size(s.most), size(s.unknown))
	}
	return out.String() + memoryBesideShares
}

// memoryBesideShares names what other packages take in addition: tier.Service.openCaches, rest.LimitsFor and the controller's count of partitions.
const memoryBesideShares = `
These shares add up to the whole. The following uses come on top, so a node that fills every share at once exceeds its limit:

| use | size | at least | at most | if the memory is unknown |
|---|---|---|---|---|
| downloads from [the bucket](object-storage.md#tiered-topics), unless ` + "`ottla.bucket.cache.bytes`" + ` is set | 4/32 | 16 MiB | 1024 MiB | 256 MiB |
| [records over HTTP](rest.md#limits) | 2/32 | 32 MiB | 512 MiB | 128 MiB |
| [partitions](operations.md#partitions-and-memory) | 0.5 KiB each, and 3.5 KiB for each replica on the node | – | the whole | – |

[Performance](performance.md#memory) lists the smaller uses that the limit does not bound.
`
