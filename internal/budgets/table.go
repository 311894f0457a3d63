// Package budgets is the table of a node's limits. Health, /metrics, the console and docs/limits.md
// all come from it.
//
// The owner of a budget enforces it, and reports its Use. A Monitor judges those reports.
//
// Start reading at table, then Monitor.
package budgets

import "ottla/internal/config"

// Budget is a row of the table.
type Budget int

// The budgets.
const (
	Groups Budget = iota
	TransactionalIDs
	ShareStates
	ShareMemory
	ShareSessions
	GroupConfigs
	Connections
	TLSConnections
	Logins
	WaitingRequests
	LargestResponse
	HTTPConnections
	HTTPServiceRequests
	HTTPRequests
	HTTPStreams
	HTTPConsumers
	HTTPMemory
	Partitions
	Segments
	ProducerIDs
	FetchSessions
	Scrape
	Schemas
	Requests
	Responses
	NodeListeners
	GroupResponses
	BucketCache
	BucketIndexes
	WriteBuffer
	Activity
	ParsedSchemas
	// Memory is last, because it sums up the others.
	Memory

	// Count is the number of budgets.
	Count
)

// Row describes a budget. Alerts rely on Name, so it never changes.
type Row struct {
	Name string
	// Unit is Bytes, or what is counted.
	Unit string
	// Key is the config that sets the limit.
	Key  string
	What string
	// AtLimit is what clients see. advice is the remedy besides a higher limit.
	AtLimit, advice string

	kind kind
	// share is the part of ottla.memory.max from which the limit follows, or nil.
	share *config.MemoryShare
	// capped: Key is rarely what sets the limit, so raising it is no remedy.
	capped bool
	// notHeld keeps a budget out of Memory, because its use is that of an earlier moment.
	notHeld bool
}

// Bytes is the unit of memory.
const Bytes = "bytes"

// kind selects when a budget gets a finding.
type kind int8

const (
	// A limit is a warning from 80 %, and a problem while it refuses clients.
	limit kind = iota
	// A queue is full in each burst. So it is a warning only after a minute above 80 %.
	queue
	// A cache is meant to be full.
	cache
	// A limitWithFinding is a warning from 80 % until it is full. Then its owner reports it.
	limitWithFinding
)

const (
	memoryMax = "ottla.memory.max"
	queuedMax = "queued.max.request.bytes"
	filesMax  = "ottla.open.files.max"
	cacheMax  = "ottla.bucket.cache.bytes"

	otherNodes = "send some callers to other nodes"
)

var table = [Count]Row{
	Groups: {
		Name: "groups", Unit: Bytes, Key: memoryMax, share: new(config.MemoryGroups),
		What:    "groups, their members and their offsets",
		AtLimit: "new groups get COORDINATOR_LOAD_IN_PROGRESS, and existing groups work up to twice the limit",
		advice:  "delete unused groups with 'ottla group delete', lower offsets.retention.minutes and restart the node",
	},
	TransactionalIDs: {
		Name: "transactional_ids", Unit: Bytes, Key: memoryMax, share: new(config.MemoryTransactions),
		What:    "transactional ids",
		AtLimit: "new ids and large transactions are refused",
		advice:  "let the producers reuse their ids, lower transactional.id.expiration.ms and restart the node (old ids then expire within an hour, by default)",
	},
	ShareStates: {
		Name: "share_states", Unit: Bytes, Key: memoryMax, share: new(config.MemoryShareStates),
		What:    "the progress of share groups in each partition",
		AtLimit: "share groups are not assigned partitions that are new to them",
		advice:  "delete unused share groups with 'ottla group delete'",
	},
	ShareMemory: {
		Name: "share_memory", Unit: Bytes, Key: memoryMax, share: new(config.MemoryShareSessions),
		What:    "sessions and open partitions of share groups",
		AtLimit: "new sessions get SHARE_SESSION_LIMIT_REACHED, and new partitions REPLICA_NOT_AVAILABLE",
		advice:  "run fewer members",
	},
	ShareSessions: {
		Name: "share_sessions", Unit: "sessions", Key: "group.share.max.share.sessions",
		What:    "members of share groups that fetch from the broker",
		AtLimit: "new sessions get SHARE_SESSION_LIMIT_REACHED",
		advice:  "run fewer members",
	},
	GroupConfigs: {
		Name: "group_configs", Unit: "groups", Key: "none", capped: true,
		What:    "the groups that have configs, which outlive their groups; at most 10,000",
		AtLimit: "further groups get POLICY_VIOLATION for their configs",
		advice:  "delete the configs of groups that no longer exist with 'ottla group prune-configs'",
	},
	Connections: {
		Name: "connections", Unit: "connections", Key: "max.connections", kind: limitWithFinding,
		What:    "the connections of the fullest listener",
		AtLimit: "new clients wait or are closed",
		advice:  "stop the client that leaks connections",
	},
	TLSConnections: {
		Name: "tls_connections", Unit: Bytes, Key: memoryMax, share: new(config.MemoryTLS),
		What:    "TLS connections, 32 KiB each",
		AtLimit: "new connections are closed, except on listeners that are only for nodes",
		advice:  "stop the client that leaks connections",
	},
	Logins: {
		Name: "logins", Unit: "connections", Key: memoryMax, share: new(config.MemoryLogins),
		What:    "connections that have not logged in, 64 KiB each, divided among the secured listeners",
		AtLimit: "new connections wait, and those whose clients are silent are closed",
		advice:  "stop the client that connects without logging in",
	},
	WaitingRequests: {
		Name: "waiting_requests", Unit: Bytes, Key: memoryMax, share: new(config.MemoryWaitingRequests),
		What:    "requests that wait for other clients",
		AtLimit: "joins get COORDINATOR_LOAD_IN_PROGRESS, and fetches are throttled",
		advice:  "run fewer consumers",
	},
	LargestResponse: {
		Name: "largest_response", Unit: Bytes, Key: memoryMax, share: new(config.MemoryLargestResponse), notHeld: true,
		What:    "the largest response of the last ten minutes",
		AtLimit: "the connection of a larger one is closed",
		advice:  "let the client ask for fewer topics or groups at once",
	},
	HTTPConnections: {
		Name: "http_connections", Unit: "connections", Key: "ottla.http.connections.max", kind: queue,
		What:    "the connections of the HTTP listener that are not idle",
		AtLimit: "new connections wait, and requests other than probes get the status 503",
		advice:  otherNodes,
	},
	HTTPServiceRequests: {
		Name: "http_service_requests", Unit: "requests", Key: "ottla.http.requests.max", kind: queue,
		What:    "requests that console and schema registry are handling",
		AtLimit: "further requests wait, and get the status 503 after 30 s",
		advice:  otherNodes,
	},
	HTTPRequests: {
		Name: "http_requests", Unit: "requests", Key: filesMax, capped: true,
		What:    "requests for records over HTTP, at most 256",
		AtLimit: "new ones get the status 429",
		advice:  otherNodes,
	},
	HTTPStreams: {
		Name: "http_streams", Unit: "streams", Key: filesMax, capped: true,
		What:    "streams of records over HTTP, at most 128",
		AtLimit: "new ones get the status 429",
		advice:  otherNodes,
	},
	HTTPConsumers: {
		Name: "http_consumers", Unit: "consumers", Key: filesMax, capped: true,
		What:    "consumer instances of records over HTTP, at most 256",
		AtLimit: "new ones get the status 429",
		advice:  "delete unused instances, or " + otherNodes,
	},
	HTTPMemory: {
		Name: "http_memory", Unit: Bytes, Key: memoryMax, share: new(config.MemoryHTTP),
		What:    "bodies and records over HTTP",
		AtLimit: "requests get the status 429, and streams wait",
		advice:  otherNodes,
	},
	Partitions: {
		Name: "partitions", Unit: Bytes, Key: memoryMax,
		What:    "the partitions of the cluster and the node's replicas",
		AtLimit: "new partitions get POLICY_VIOLATION",
		advice:  "delete topics, move replicas to other brokers",
	},
	Segments: {
		Name: "segments", Unit: "segments", Key: memoryMax, share: new(config.MemorySegments),
		What:    "the segments of each replica beyond its first four, 1.5 KiB each, and at most one for every 16 inodes of a disk",
		AtLimit: "the replicas with the most small segments let them grow to 32 MiB, which delays their retention and compaction",
		advice:  "raise segment.ms and segment.bytes of the topics with many segments, shorten their retention",
	},
	ProducerIDs: {
		Name: "producer_ids", Unit: "ids", Key: "ottla.producer.ids.max",
		What:    "the producer ids of all partitions, except the ids of finished transactions",
		AtLimit: "the oldest ids are forgotten, so a retry by their producers can write a duplicate",
		advice:  "let the applications keep their producers, lower producer.id.expiration.ms",
	},
	FetchSessions: {
		Name: "fetch_sessions", Unit: Bytes, Key: memoryMax, share: new(config.MemoryFetchSessions),
		What:    "fetch sessions that were used in the last two minutes, up to 256 MiB",
		AtLimit: "further consumers name all their partitions in each fetch",
		advice:  "run fewer consumers",
	},
	Scrape: {
		Name: "scrape", Unit: Bytes, Key: memoryMax, share: new(config.MemoryScrape), notHeld: true,
		What:    "the last answer of /metrics: its part for topics or that for groups, whichever is fuller",
		AtLimit: "series are left out",
		advice:  "delete unused topics and groups, lower ottla.metrics.partitions.max and restart the node",
	},
	Schemas: {
		Name: "schemas", Unit: Bytes, Key: "none", capped: true,
		What:    "the versions and settings in the schema registry, up to 256 MiB",
		AtLimit: "only users with few schemas can register more",
		advice:  "delete subjects with 'ottla schema delete --permanent', and give their user a storage quota",
	},
	Requests: {
		Name: "requests", Unit: Bytes, Key: queuedMax, share: new(config.MemoryRequests), kind: queue,
		What:    "requests of clients",
		AtLimit: "further requests wait",
		advice:  "give the producers quotas, add brokers",
	},
	Responses: {
		Name: "responses", Unit: Bytes, Key: queuedMax, share: new(config.MemoryResponses), kind: queue,
		What:    "responses of more than 64 KiB, and buffers for sending records",
		AtLimit: "further large responses wait",
		advice:  "stop the client that does not read its responses",
	},
	NodeListeners: {
		Name: "node_listeners", Unit: Bytes, Key: queuedMax, share: new(config.MemoryNodeListeners), kind: queue,
		What:    "requests and responses of controller listeners and of a separate listener between brokers. Each listener has its own limits, and the figure shows the fullest",
		AtLimit: "other nodes wait",
		advice:  "keep clients away from those listeners",
	},
	GroupResponses: {
		Name: "group_responses", Unit: Bytes, Key: memoryMax, share: new(config.MemoryGroupResponses), kind: queue,
		What:    "responses that wait for a commit. Each partition of __consumer_offsets gets an equal share, and the figure shows the fullest share",
		AtLimit: "the requests of that partition's groups wait",
		advice:  "check the replicas of that partition",
	},
	BucketCache: {
		Name: "bucket_cache", Unit: Bytes, Key: cacheMax, share: new(config.MemoryBucketCache), kind: cache,
		What:    "downloads from the bucket",
		AtLimit: "the oldest are dropped",
	},
	BucketIndexes: {
		Name: "bucket_indexes", Unit: Bytes, Key: cacheMax, share: new(config.MemoryBucketIndexes), kind: cache,
		What:    "the indexes of those downloads",
		AtLimit: "the oldest are dropped",
	},
	WriteBuffer: {
		Name: "write_buffer", Unit: Bytes, Key: "ottla.write.buffer.bytes", share: new(config.MemoryWriteBuffer), kind: cache,
		What:    "the newest records, most of which are not yet in their segments",
		AtLimit: "further records go straight to their segments",
	},
	Activity: {
		Name: "activity", Unit: Bytes, Key: memoryMax, share: new(config.MemoryActivity), kind: cache,
		What:    "the list of clients, and the latest events of groups, topics and transactional ids",
		AtLimit: "the user and address with the most entries lose their oldest",
	},
	ParsedSchemas: {
		Name: "parsed_schemas", Unit: Bytes, Key: memoryMax, share: new(config.MemoryParsedSchemas), kind: cache,
		What:    "the schemas that the registry keeps parsed, at 48 times their text",
		AtLimit: "some are dropped, and parsed again when they are needed",
	},
	Memory: {
		Name: "memory", Unit: Bytes, Key: memoryMax,
		What:    "the sum of the memory that the other budgets use",
		AtLimit: "the node slows down to collect garbage, and then exceeds its limit",
		advice:  "lower the use of the largest budget",
	},
}

// Row returns the description of the budget.
func (b Budget) Row() Row { return table[b] }
