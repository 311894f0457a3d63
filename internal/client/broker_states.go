package client

import (
	"context"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// BrokerState says whether a broker serves clients.
type BrokerState string

// The states of a broker.
const (
	BrokerOnline BrokerState = "online"
	// BrokerSilent is not fenced yet. Without a quorum it never will be.
	BrokerSilent  BrokerState = "not answering"
	BrokerOffline BrokerState = "offline"
)

// KnownBroker is a broker that is registered or has replicas. Its Host is empty if the cluster does not tell it.
type KnownBroker struct {
	Broker
	State BrokerState
}

// knownBrokers adds the dead brokers to those that Metadata lists. It needs no right.
func knownBrokers(ctx context.Context, cl *kgo.Client, meta *kmsg.MetadataResponse) map[int32]*KnownBroker {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	all := map[int32]*KnownBroker{}
	var requests sync.WaitGroup
	var first sync.Once
	var registered []kmsg.DescribeClusterResponseBroker
	for _, b := range meta.Brokers {
		known, broker := &KnownBroker{Broker{b.NodeID, b.Host, b.Port, b.Rack}, BrokerSilent}, cl.Broker(int(b.NodeID))
		all[b.NodeID] = known
		requests.Go(func() {
			if _, err := apiVersions(ctx, broker); err == nil {
				known.State = BrokerOnline
				first.Do(func() { registered = registeredBrokers(ctx, broker) })
			}
		})
	}
	requests.Wait()
	for _, b := range registered {
		if b.IsFenced {
			all[b.NodeID] = &KnownBroker{Broker{b.NodeID, b.Host, b.Port, b.Rack}, BrokerOffline}
		}
	}
	for _, t := range meta.Topics {
		for _, p := range t.Partitions {
			for _, id := range p.Replicas {
				if all[id] == nil {
					all[id] = &KnownBroker{Broker{ID: id}, BrokerOffline}
				}
			}
		}
	}
	return all
}

// registeredBrokers includes the fenced ones from Apache Kafka 4.0 on (KIP-1073).
func registeredBrokers(ctx context.Context, from kmsg.Requestor) []kmsg.DescribeClusterResponseBroker {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.IncludeFencedBrokers = true
	if resp, err := req.RequestWith(ctx, from); err == nil {
		return resp.Brokers
	}
	return nil
}

// ListKnownBrokers returns the brokers by id, also the dead ones.
func ListKnownBrokers(ctx context.Context, cl *kgo.Client) (map[int32]*KnownBroker, error) {
	meta, err := MetadataOf(ctx, cl, nil)
	if err != nil {
		return nil, err
	}
	return knownBrokers(ctx, cl, meta), nil
}
