package placement

import (
	"fmt"
	"math"
	"strings"
)

// Throttle has the values of a topic's leader.replication.throttled.replicas and
// follower.replication.throttled.replicas (KIP-73).
type Throttle struct{ Senders, Receivers string }

// Throttles names the old replicas as senders and the new ones as receivers, for each topic that is copied.
func Throttles(moves []Move) map[string]Throttle {
	senders, receivers := map[string][]string{}, map[string][]string{}
	for _, move := range moves {
		if added := move.Added(); len(added) > 0 {
			senders[move.Topic] = appendReplicas(senders[move.Topic], move.Index, move.From)
			receivers[move.Topic] = appendReplicas(receivers[move.Topic], move.Index, added)
		}
	}
	throttles := map[string]Throttle{}
	for topic := range receivers {
		throttles[topic] = Throttle{configValue(senders[topic]), configValue(receivers[topic])}
	}
	return throttles
}

func appendReplicas(list []string, partition int32, brokers []int32) []string {
	for _, id := range brokers {
		list = append(list, fmt.Sprintf("%d:%d", partition, id))
	}
	return list
}

func configValue(replicas []string) string {
	if text := strings.Join(replicas, ","); len(text) < math.MaxInt16 { // the limit of a config
		return text
	}
	return "*"
}
