package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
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
		var err error
		switch {
		case slices.Contains(m.drained, b.ID) && !b.Cordoned:
			err = m.cordon(ctx, b.ID)
		case slices.Contains(m.added, b.ID): // at an old metadata.version a stored cordon does not show
			err = m.alterCordon(ctx, b.ID)
		}
		if err != nil {
			return fmt.Errorf("changing the cordon: %w", err)
		}
	}
	return nil
}

func (m *mover) cordon(ctx context.Context, id int32) error {
	switch err := m.alterCordon(ctx, id, "*"); {
	case errors.Is(err, kerr.InvalidConfig):
		m.app.Notef("Broker %d may get new partitions until you stop it: a cordon needs metadata.version 4.3-IV0.", id)
	case err != nil:
		return err
	default:
		m.app.Notef("Broker %d is cordoned: it gets no new partitions until you run 'ottla broker add %d'.", id, id)
	}
	return nil
}

func (m *mover) alterCordon(ctx context.Context, id int32, dirs ...string) error {
	return m.alterConfigs(ctx, configChangeOf(kmsg.ConfigResourceTypeBroker, strconv.Itoa(int(id)), cordonedDirs, dirs...))
}
