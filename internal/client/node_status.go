package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/health"
	"ottla/internal/protocol"
)

// DetailTimeout keeps a silent broker from failing a result that its answer only adds to.
const DetailTimeout = 2 * time.Second

// statusRequest asks brokers for their health.NodeStatus. It needs Describe on the cluster.
type statusRequest struct {
	// topics are the partitions whose figures are wanted.
	topics []kmsg.DescribeLogDirsRequestTopic
	// controllers has the brokers ask the dedicated controllers too.
	controllers bool
	// onlyDelays needs DescribeConfigs on the topics instead.
	onlyDelays bool
	// orDelays falls back to onlyDelays.
	orDelays bool
	// timeout is detailTimeout unless it is set.
	timeout time.Duration
}

// ask returns an answer for each broker.
func (r statusRequest) ask(ctx context.Context, cl *kgo.Client, brokers []int32) health.Answers {
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(r.timeout, DetailTimeout))
	defer cancel()
	answers := health.Answers{}
	var mu sync.Mutex
	var requests sync.WaitGroup
	for _, id := range slices.Compact(slices.Sorted(slices.Values(brokers))) {
		requests.Go(func() {
			status, err := r.send(ctx, cl.Broker(int(id)))
			if err != nil && ctx.Err() == nil { // the connection may be from before a restart
				status, err = r.send(ctx, cl.Broker(int(id)))
			}
			answer := health.Answer{Status: status}
			if err != nil {
				answer = health.Answer{Failure: whySilent(err)}
			}
			mu.Lock()
			defer mu.Unlock()
			answers[id] = answer
		})
	}
	requests.Wait()
	return answers
}

// whySilent does not suspect TLS or the login, as Explain would: they have worked with another broker.
func whySilent(err error) string {
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return "the request timed out"
	case errors.As(err, new(*kgo.ErrFirstReadEOF)):
		return "it closed the connection at once"
	}
	return Explain(err)
}

// send returns nil for Apache Kafka, which ignores the tag.
func (r statusRequest) send(ctx context.Context, broker kmsg.Requestor) (status *health.NodeStatus, _ error) {
	req := &kmsg.DescribeLogDirsRequest{Topics: append([]kmsg.DescribeLogDirsRequestTopic{}, r.topics...)} // nil would mean all
	var value []byte
	if r.controllers {
		value = []byte(health.WithControllers)
	}
	tag := uint32(protocol.BucketTag)
	if r.onlyDelays {
		tag = protocol.DelaysTag
	}
	req.UnknownTags.Set(tag, value)
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return nil, err
	}
	text, found := protocol.Tag(&resp.UnknownTags, tag)
	switch {
	case found:
		err = json.Unmarshal(text, &status)
	case r.onlyDelays:
	case r.orDelays && resp.ErrorCode == kerr.ClusterAuthorizationFailed.Code:
		r.onlyDelays = true
		return r.send(ctx, broker)
	default:
		err = ErrorForCode(resp.ErrorCode, nil)
	}
	return status, err
}

// firstFailure returns an error if a broker did not answer.
func firstFailure(answers health.Answers) error {
	if failed := answers.Failed(); len(failed) > 0 {
		return fmt.Errorf("broker %d cannot be asked: %s", *failed[0].Node, failed[0].Detail)
	}
	return nil
}

// BrokersMarkLetters is false beside Apache Kafka. It asks for the delays of no topic, which needs no right.
func BrokersMarkLetters(ctx context.Context, cl *kgo.Client) (marks bool, _ error) {
	meta, err := MetadataOf(ctx, cl, []string{})
	if err != nil {
		return false, err
	}
	answers := statusRequest{onlyDelays: true}.ask(ctx, cl, BrokerIDs(meta))
	for _, answer := range answers {
		if answer.Status != nil {
			marks = true
		} else if answer.Failure == "" {
			return false, nil
		}
	}
	if !marks {
		return false, firstFailure(answers)
	}
	return true, nil
}
