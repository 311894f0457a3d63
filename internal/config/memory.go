package config

import (
	"cmp"
	"fmt"
	"math"
)

// MemoryShare is a use of memory that has its part of ottla.memory.max.
type MemoryShare int

// The shares. Package budgets describes them.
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
	MemoryWriteBuffer
	MemoryActivity
	MemoryParsedSchemas
	MemorySegments

	// MemoryShares is their number.
	MemoryShares
)

// memoryParts is the unit of the shares.
const memoryParts = 128

// The shares are limits, not reservations, and add up to more than the whole.
//
// Rejected: shrinking them until all fit at once. Hardly a node fills more than two, and each
// would refuse clients while most of the memory is free.
var memoryShares = [MemoryShares]struct {
	parts int64
	// In MiB; 0 is no limit. unknown applies if ottla.memory.max is not known.
	least, most, unknown int64
}{
	// 128 MiB hold batches of 100 KB from a thousand producers at once. More would only be
	// filled by producers that send faster than the disk writes.
	MemoryRequests:      {16, 0, 128, 128},
	MemoryResponses:     {4, 0, 32, 32},
	MemoryNodeListeners: {20, 0, 160, 160},
	// 64 MiB hold the metadata of 500,000 partitions.
	MemoryLargestResponse: {4, 64, 0, 64},
	// 32 MiB hold 20,000 consumers of one partition.
	MemoryWaitingRequests: {4, 32, 0, 32},
	// A quarter of 1 GiB holds 8,192 connections.
	MemoryTLS:            {32, 16, 0, 0},
	MemoryLogins:         {8, 0, 1024, 1024},
	MemoryFetchSessions:  {8, 0, 0, 0},
	MemoryGroups:         {20, 0, 0, 512},
	MemoryGroupResponses: {4, 0, 0, 64},
	MemoryTransactions:   {8, 0, 0, 256},
	MemoryShareSessions:  {8, 0, 0, 256},
	// States never expire. An eighth of 1 GiB holds a year of 100 abandoned groups a day, with 12 partitions each.
	MemoryShareStates:   {16, 0, 0, 256},
	MemoryScrape:        {4, 16, 0, 128},
	MemoryBucketCache:   {16, 16, 1024, 256},
	MemoryBucketIndexes: {1, 4, 64, 16},
	MemoryHTTP:          {8, 32, 512, 128},
	MemoryWriteBuffer:   {16, 0, 128, 128},
	// 32 MiB hold about 6,000 clients of one topic each, and 20,000 events.
	MemoryActivity: {2, 4, 32, 32},
	// 192 MiB hold 4 MiB of text.
	MemoryParsedSchemas: {24, 16, 192, 192},
	// An eighth of 1 GiB holds 87,000 segments.
	MemorySegments: {16, 0, 0, 256},
}

// Of returns the bytes of the share, for a value of ottla.memory.max.
func (m MemoryShare) Of(total int64) int64 {
	s := &memoryShares[m]
	if total <= 0 {
		return cmp.Or(s.unknown<<20, math.MaxInt64)
	}
	return min(max(total/memoryParts*s.parts, s.least<<20, 1), cmp.Or(s.most<<20, math.MaxInt64))
}

// MemoryForPartitions returns the share of partitions. They may exceed it, with a warning.
func MemoryForPartitions(total int64) int64 { return cmp.Or(total/8, math.MaxInt64) }

// Beside returns the bytes of the share, in proportion to the given memory for requests.
func (m MemoryShare) Beside(requests int64) int64 {
	return min(requests, math.MaxInt64/memoryParts) * memoryShares[m].parts / memoryShares[MemoryRequests].parts
}

// Rule says how the share follows from ottla.memory.max.
func (m MemoryShare) Rule() string {
	s := &memoryShares[m]
	rule := fmt.Sprintf("%d/%d", s.parts, memoryParts)
	if s.least > 0 {
		rule += fmt.Sprintf(", at least %d MiB", s.least)
	}
	if s.most > 0 {
		rule += fmt.Sprintf(", at most %d MiB", s.most)
	}
	return rule
}

const memoryMarkdown = `
## Memory

Each use of memory has its share of ` + "`ottla.memory.max`" + `. [Limits](limits.md) has their sizes, and says what clients see
when one is used up.
`
