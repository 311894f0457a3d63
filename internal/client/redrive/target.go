package redrive

import (
	"cmp"
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/client"
	"ottla/internal/config"
	"ottla/internal/fetch"
)

// target is a topic that gets copies.
type target struct {
	*client.TopicIdentity
	partitions int
	// final is where the copies end: the topic itself, or the target of a delay topic.
	final *client.TopicIdentity
	// guarded is set if final is compacted, and the redrive can look for newer values.
	guarded bool
	// denied is the missing right, if a copy may replace a newer value for lack of it.
	denied error
}

func (to *target) delays() bool { return to.final != to.TopicIdentity }

func (r *run) openTarget(ctx context.Context, topic string) (*target, error) {
	if to := r.targets[topic]; to != nil {
		return to, nil
	}
	if topic == r.Topic {
		return nil, &client.InputError{Err: fmt.Errorf("%s is the dead-letter topic itself. With --to, name the topic that group %s reads", topic, r.Group)}
	}
	if topic == r.noTarget.topic {
		return nil, r.noTarget.why
	}
	err := fetch.RetryWithin(ctx, r.Timeout, func(ctx context.Context) error {
		t, err := client.TopicMetadata(ctx, r.client, topic)
		if err == nil && t.IsInternal {
			err = &client.InputError{Err: fmt.Errorf("%s is an internal topic", topic)}
		}
		if err != nil {
			return err
		}
		to := &target{TopicIdentity: r.topics.Of(topic, client.FormatID(t.TopicID)), partitions: len(t.Partitions)}
		to.final = cmp.Or(r.topics.ByName[to.Configs[config.DelayTarget]], to.TopicIdentity)
		if err = to.guard(ctx, r.client); err == nil {
			r.targets[topic] = to
		}
		return err
	})
	if err != nil {
		r.noTarget.topic, r.noTarget.why = topic, err
	}
	return r.targets[topic], err
}

// guard finds out whether the user may read a compacted target. A redrive needs only Write.
func (to *target) guard(ctx context.Context, cl *kgo.Client) error {
	if to.denied = to.final.Unread; !to.final.Compacted() {
		return nil
	}
	_, err := producersOf(ctx, cl, client.Partition{Topic: to.final.Name, Number: 0}) // it needs Read
	if to.guarded = err == nil; client.IsCode(err, kerr.TopicAuthorizationFailed) {
		to.denied, err = err, nil
	}
	return err
}

func producersOf(ctx context.Context, cl *kgo.Client, p client.Partition) ([]kmsg.DescribeProducersResponseTopicPartitionActiveProducer, error) {
	req := &kmsg.DescribeProducersRequest{Topics: []kmsg.DescribeProducersRequestTopic{{Topic: p.Topic, Partitions: []int32{p.Number}}}}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return nil, fetch.MayPass(err)
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return nil, fmt.Errorf("the cluster does not describe the producers of %s [%d]", p.Topic, p.Number)
	}
	answer := &resp.Topics[0].Partitions[0]
	return answer.ActiveProducers, fetch.MayPass(kerr.ErrorForCode(answer.ErrorCode))
}
