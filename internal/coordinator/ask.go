package coordinator

import (
	"errors"
	"math"
	"unicode/utf16"

	"ottla/internal/metadata"
	"ottla/internal/meter"
)

// PartitionOf returns the partition of a key among n: Java's String.hashCode without its sign,
// modulo n.
func PartitionOf(key string, n int32) int32 {
	var h int32
	for _, r := range key {
		if utf16.RuneLen(r) == 2 {
			high, low := utf16.EncodeRune(r)
			h = (31*h+high)*31 + low
			continue
		}
		h = 31*h + r
	}
	if h == math.MinInt32 {
		return 0
	}
	return max(h, -h) % n
}

// Locate returns the partition of an internal topic that holds a key. Its leader is the key's
// coordinator. It is nil if the topic does not exist.
func Locate(img *metadata.Image, topic, key string) *metadata.Partition {
	t := img.TopicByName(topic)
	if t == nil || t.NumPartitions() == 0 {
		return nil
	}
	return t.Partition(PartitionOf(key, int32(t.NumPartitions())))
}

// Partition returns the partition of a key. It is -1, which has no shard, until the topic exists.
func (r *Runtime[M]) Partition(key string) int32 {
	if p := Locate(r.Image(), r.options.Topic, key); p != nil {
		return p.ID
	}
	return -1
}

// ErrResponse means that a step answered with a response of the wrong type.
var ErrResponse = errors.New("the coordinator gave a response of another kind")

// Await is Call.Wait for a response of type R.
func Await[R any, M Machine](call *Call[M]) (R, error) {
	response, err := call.Wait()
	typed, ok := response.(R)
	if err == nil && !ok {
		err = ErrResponse
	}
	return typed, err
}

// inFlight is how many calls one request has under way at once.
const inFlight = 64

// AskEach makes n calls, a few at a time, and passes the answers to take in order. begin may
// return nil for an item that needs no shard. AskEach ends early when the request's meter fails.
func AskEach[R any, M Machine](reqMeter *meter.Meter, n int, begin func(int) *Call[M], take func(int, R, error)) {
	calls := make([]*Call[M], min(n, inFlight))
	for start := 0; start < n; start += len(calls) {
		calls = calls[:min(len(calls), n-start)]
		for i := range calls {
			calls[i] = begin(start + i)
		}
		for i, call := range calls {
			var answer R
			var err error
			if call != nil {
				answer, err = Await[R](call)
			}
			take(start+i, answer, err)
		}
		if reqMeter.Pay() != nil {
			return
		}
	}
}
