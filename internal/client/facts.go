package client

import (
	"context"
	"encoding/json"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/facts"
	"ottla/internal/protocol"
)

// AskFacts asks all brokers what they have seen, and merges their answers. The report lists the brokers that gave
// none as Missing. If no broker gave any, the report is nil. The error is then nil too if a broker does not know
// the request, as with Apache Kafka.
func AskFacts(ctx context.Context, cl *kgo.Client, q facts.Query) (*facts.Report, error) {
	cluster, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}).RequestWith(ctx, cl)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, DetailTimeout)
	defer cancel()
	answers := make([]factsAnswer, len(cluster.Brokers))
	var requests sync.WaitGroup
	for i, b := range cluster.Brokers {
		requests.Go(func() {
			report, err := askBrokerFacts(ctx, cl.Broker(int(b.NodeID)), q)
			if err != nil && ctx.Err() == nil { // the connection may be from before a restart
				report, err = askBrokerFacts(ctx, cl.Broker(int(b.NodeID)), q)
			}
			answers[i] = factsAnswer{b.NodeID, report, err}
		})
	}
	requests.Wait()
	return mergeFacts(answers)
}

// factsAnswer has neither a report nor an error if the broker does not know the request.
type factsAnswer struct {
	broker int32
	report *facts.Report
	err    error
}

func mergeFacts(answers []factsAnswer) (merged *facts.Report, err error) {
	var missing []int32
	for _, a := range answers {
		if a.report == nil {
			missing, err = append(missing, a.broker), a.err
			continue
		}
		if merged == nil {
			merged = new(facts.Report)
		}
		merged.Merge(a.report)
	}
	if merged != nil {
		merged.Missing = slices.Compact(slices.Sorted(slices.Values(append(missing, merged.Missing...))))
	}
	if slices.ContainsFunc(answers, func(a factsAnswer) bool { return a.err == nil }) {
		return merged, nil
	}
	return nil, err
}

func askBrokerFacts(ctx context.Context, broker kmsg.Requestor, q facts.Query) (report *facts.Report, _ error) {
	query, err := json.Marshal(q)
	if err != nil {
		return nil, err
	}
	req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}} // nil would mean all
	req.UnknownTags.Set(protocol.FactsTag, query)
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return nil, err
	}
	if text, found := protocol.Tag(&resp.UnknownTags, protocol.FactsTag); found {
		err = json.Unmarshal(text, &report)
	}
	return report, err
}
