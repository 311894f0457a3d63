package metrics

import "sync/atomic"

// REST counts the use of records over HTTP.
type REST struct {
	// Responses is indexed by HTTP status.
	Responses                           [600]Counter
	Requests, Streams, Instances, Bytes Limited
}

// Limited is an amount that has a limit.
type Limited struct {
	Used    atomic.Int64
	Refused Counter
}
