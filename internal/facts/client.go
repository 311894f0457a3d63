package facts

import "time"

// Client is what the connections of one program have in common.
type Client struct {
	// User is a principal, such as User:shop. It is empty if it is not known.
	User string `json:"user,omitempty"`
	ID   string `json:"client_id"`
	// Address is an IP address. It is empty if the sender of the query may not see it.
	Address string `json:"address,omitempty"`
	// Software is the name and version of the client's library, if it has sent them (KIP-511).
	Software string `json:"software,omitempty"`
}

// ClientLoad is what a client does to the cluster. Rates are per second, over about the last minute.
type ClientLoad struct {
	Client
	FirstSeen time.Time `json:"first_seen"`
	LastSeen  time.Time `json:"last_seen"`
	// Connections counts the open connections. A client without any has gone.
	Connections int `json:"connections"`
	// Connects counts the connections since FirstSeen.
	Connects    int64   `json:"connects"`
	ConnectRate float64 `json:"connect_rate"`
	RequestRate float64 `json:"request_rate"`
	// WriteRate and ReadRate are bytes of record batches.
	WriteRate float64 `json:"write_rate"`
	ReadRate  float64 `json:"read_rate"`
	// Throttled is the seconds per second for which quotas have paused its connections.
	Throttled float64 `json:"throttled"`
	// TooOld names a request whose version the node does not support, such as "Produce v2".
	TooOld string `json:"too_old,omitempty"`
	// Refusal is the last request that was refused, or that closed its connection.
	Refusal *Refusal `json:"refusal,omitempty"`
}

// TopicClient is a client that writes or reads a topic. Rates are per second, over about the last minute.
type TopicClient struct {
	Client
	FirstSeen time.Time `json:"first_seen"`
	LastSeen  time.Time `json:"last_seen"`
	ByteRate  float64   `json:"byte_rate"`
	// Throttled is as in ClientLoad, on the node that pauses the client most.
	Throttled float64 `json:"throttled,omitempty"`
	// Bytes counts the record batches since FirstSeen.
	Bytes int64 `json:"bytes"`
	// Version is that of its last Produce or Fetch request, or -1 for a member of a share group.
	Version int16 `json:"version"`
	// ProducerIDs counts the writer's producer ids that have begun with this topic since FirstSeen, on the node that has
	// seen the most. It stays 0 without idempotence, and grows if the client keeps creating producers.
	ProducerIDs int64 `json:"producer_ids,omitempty"`
	// ReadCommitted is true for a reader with isolation.level=read_committed.
	ReadCommitted bool `json:"read_committed,omitempty"`
	// Positions are where a reader fetches, sorted by partition.
	Positions []Position `json:"positions,omitempty"`
	// Timestamp is the largest timestamp in a writer's last batch.
	Timestamp time.Time `json:"timestamp,omitzero"`
	Refusal   *Refusal  `json:"refusal,omitempty"`
}

// Position is where a reader fetches in a partition. A consumer fetches ahead of what it has processed.
type Position struct {
	Partition int32 `json:"partition"`
	// First and Offset are the offsets of its first and its last fetch.
	First  int64 `json:"first"`
	Offset int64 `json:"offset"`
	// LastSeen is the time of the last fetch.
	LastSeen time.Time `json:"last_seen"`
	// Repeats counts how often in a row the reader has come back to the offset Repeated, although it had got that
	// record before. LastRepeat is when it last did so.
	Repeats    int64     `json:"repeats,omitempty"`
	Repeated   int64     `json:"repeated,omitempty"`
	LastRepeat time.Time `json:"last_repeat,omitzero"`
}

// Refusal is the last of a client's refused requests. Count includes the earlier ones.
type Refusal struct {
	Time    time.Time `json:"time"`
	Count   int64     `json:"count"`
	Request string    `json:"request,omitempty"`
	// Error is Kafka's name of the error code. It is empty if the node closed the connection instead.
	Error  string `json:"error,omitempty"`
	Detail string `json:"detail,omitempty"`
}
