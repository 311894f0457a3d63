package cli

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/placement"
)

// A broker whose log dirs are all cordoned gets no new partitions (KIP-1066). Draining
// cordons a broker, and adding it takes the cordon away.
var cordonedDirs = []string{"cordoned.log.dirs"}

// readCordons marks the cordoned brokers. One that does not tell counts as open.
func (m *mover) readCordons(ctx context.Context, brokers []placement.Broker) {
	ctx, cancel := context.WithTimeout(ctx, m.timeout)
	defer cancel()
	for i, b := range brokers {
		brokers[i].Cordoned = isCordoned(ctx, m.client.Broker(int(b.ID)))
	}
}

func isCordoned(ctx context.Context, broker kmsg.Requestor) bool {
	request := kmsg.DescribeLogDirsRequest{Topics: []kmsg.DescribeLogDirsRequestTopic{}} // nil would list all replicas
	response, err := request.RequestWith(ctx, broker)
	open := func(d kmsg.DescribeLogDirsResponseDir) bool { return !d.IsCordoned && d.ErrorCode == 0 }
	return err == nil && len(response.Dirs) > 0 && !slices.ContainsFunc(response.Dirs, open)
}

// setCordons cordons the drained brokers that are online, and opens the added ones.
func (m *mover) setCordons(ctx context.Context, brokers []placement.Broker) error {
	for _, b := range brokers {
		var values []string
		switch {
		case slices.Contains(m.drained, b.ID) && !b.Cordoned:
			values = []string{"*"}
		case !slices.Contains(m.added, b.ID) || !b.Cordoned:
			continue
		}
		if err := m.alterConfigs(ctx, configChangeOf(kmsg.ConfigResourceTypeBroker, strconv.Itoa(int(b.ID)), cordonedDirs, values...)); err != nil {
			return fmt.Errorf("changing the cordon: %w", err)
		}
		if values != nil {
			m.app.Notef("Broker %d is cordoned: it gets no new partitions until ottla broker add %d.", b.ID, b.ID)
		}
	}
	return nil
}
