// Package sites sends commands to mirrors, and has the procedures of two sites: promotion, failover and reversal.
package sites

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/client"
	"ottla/internal/config"
	"ottla/internal/mirror/link"
	"ottla/internal/protocol"
	"ottla/internal/xsync"
)

// ErrNoMirrors means that the cluster does not know mirrors.
var ErrNoMirrors = errors.New("the cluster has no mirrors: they need Ottla on the side that receives the records")

// mirrorsTimeout is how long DescribeMirrors waits for its first answer.
const mirrorsTimeout = 30 * time.Second

// DescribeMirrors returns the mirrors of a cluster, by name. It needs Describe on the cluster.
func DescribeMirrors(ctx context.Context, cl *kgo.Client) ([]link.Status, error) {
	return describeMirrors(ctx, cl, false)
}

func describeMirrors(ctx context.Context, cl *kgo.Client, refresh bool) ([]link.Status, error) {
	meta, err := client.MetadataOf(ctx, cl, []string{})
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, mirrorsTimeout)
	defer cancel()
	brokers := client.BrokerIDs(meta)
	parts, errs := make([][]link.Status, len(brokers)), make([]error, len(brokers))
	var requests sync.WaitGroup
	for i, id := range brokers {
		requests.Go(func() {
			if errs[i] = askMirrors(ctx, cl.Broker(int(id)), refresh, &parts[i]); errs[i] == nil {
				time.AfterFunc(client.DetailTimeout, cancel) // one answer names all mirrors, so a silent broker need not fail the call
			}
		})
	}
	requests.Wait()
	if !slices.Contains(errs, nil) {
		return nil, cmp.Or(cmp.Or(errs...), errors.New("no broker runs"))
	}
	all := link.Merge(slices.Concat(parts...))
	for i := range all {
		if all[i].Sync == nil {
			all[i].Sync = &link.Sync{Broker: -1, Problems: []string{"the broker that follows topics and groups does not answer: see 'ottla cluster health'"}}
		}
	}
	return client.List(all), nil
}

func askMirrors(ctx context.Context, broker kmsg.Requestor, refresh bool, into *[]link.Status) error {
	req := &kmsg.DescribeLogDirsRequest{Topics: []kmsg.DescribeLogDirsRequestTopic{}}
	var value []byte
	if refresh {
		value = []byte("refresh")
	}
	req.UnknownTags.Set(protocol.MirrorTag, value)
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return err
	}
	if text, found := protocol.Tag(&resp.UnknownTags, protocol.MirrorTag); found {
		return json.Unmarshal(text, into)
	}
	return cmp.Or(client.ErrorForCode(resp.ErrorCode, nil), ErrNoMirrors)
}

// DescribeMirror returns one mirror, or nil if there is none of that name.
func DescribeMirror(ctx context.Context, cl *kgo.Client, name string) (*link.Status, error) {
	all, err := DescribeMirrors(ctx, cl)
	if i := slices.IndexFunc(all, func(s link.Status) bool { return s.Name == name }); i >= 0 {
		return &all[i], nil
	}
	return nil, err
}

// MirrorOptions are those that a client needs for CommandMirror: a broker waits for the source before it answers.
func MirrorOptions() []kgo.Opt { return []kgo.Opt{kgo.RequestTimeoutOverhead(90 * time.Second)} }

// CommandMirror has a broker carry out a command. It needs Alter on the cluster.
func CommandMirror(ctx context.Context, cl *kgo.Client, c link.Command) (*link.Result, error) {
	meta, err := client.MetadataOf(ctx, cl, []string{})
	if err != nil {
		return nil, err
	}
	if len(meta.Brokers) == 0 {
		return nil, errors.New("no broker runs")
	}
	return commandMirrorAt(ctx, cl, slices.Min(client.BrokerIDs(meta)), c)
}

func commandMirrorAt(ctx context.Context, cl *kgo.Client, broker int32, c link.Command) (*link.Result, error) {
	text, err := json.Marshal(c)
	if err != nil {
		return nil, err
	}
	if c.Login != nil { // another program would ignore the secret, or log it
		if err := askMirrors(ctx, cl.Broker(int(broker)), false, new([]link.Status)); errors.Is(err, ErrNoMirrors) {
			return nil, err
		}
	}
	req := kmsg.NewPtrAlterReplicaLogDirsRequest()
	req.UnknownTags.Set(protocol.MirrorTag, text)
	resp, err := req.RequestWith(ctx, cl.Broker(int(broker)))
	if err != nil {
		return nil, fmt.Errorf("broker %d has not answered, and may have acted: %w. Repeat the command", broker, err)
	}
	var r link.Result
	if text, found := protocol.Tag(&resp.UnknownTags, protocol.MirrorTag); !found {
		return nil, fmt.Errorf("broker %d did not accept the command. You need the right to alter the cluster, and the broker must run Ottla", broker)
	} else if err := json.Unmarshal(text, &r); err != nil {
		return nil, err
	}
	if r.Error != "" {
		return nil, errors.New(r.Error)
	}
	r.Topics, r.Obstacles, r.Notices = client.List(r.Topics), client.List(r.Obstacles), client.List(r.Notices)
	return &r, nil
}

// Promotion is the result of a promotion or a failover, or its plan.
type Promotion struct {
	*link.Result
	// Promoted has the command's topics that clients may write now, with their cuts.
	Promoted []link.Topic `json:"promoted"`
	// Saved is set by a ConsistentFailover.
	Saved []*SavedTopic `json:"saved,omitempty"`
}

// The pauses between two attempts of a promotion, and between two looks at one that has begun.
const (
	promotionRetry = 500 * time.Millisecond
	promotionPoll  = 50 * time.Millisecond
)

// Promote carries out link.Promote or link.Failover. Unless it is a dry run, it waits for so long
// for obstacles to pass and for the topics to open. onWait, if set, gets the obstacles for which it begins to wait.
func Promote(ctx context.Context, cl *kgo.Client, c link.Command, wait time.Duration, onWait func(obstacles []string)) (*Promotion, error) {
	waiting, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	for first := true; ; first = false {
		r, err := CommandMirror(ctx, cl, c)
		if err != nil {
			return nil, err
		}
		if first && onWait != nil && !c.DryRun && len(r.Obstacles) > 0 {
			onWait(r.Obstacles)
		}
		p := &Promotion{Result: r, Promoted: []link.Topic{}}
		if r.Done {
			if err := p.await(ctx, waiting, cl, &c); err != nil {
				return nil, err
			}
		}
		if r.Done = r.Done && len(r.Obstacles) == 0; r.Done || c.DryRun || !xsync.Sleep(waiting, promotionRetry) {
			return p, nil
		}
	}
}

// await sets an obstacle unless all topics get promoted while waiting lasts.
func (p *Promotion) await(ctx, waiting context.Context, cl *kgo.Client, c *link.Command) error {
	for {
		status, err := DescribeMirror(ctx, cl, c.Name)
		if err != nil || status == nil {
			return fmt.Errorf("the promotion has begun, but its state is not known: %w. Repeat the command", cmp.Or(err, errors.New("the mirror is gone")))
		}
		var left *link.Topic
		p.Promoted = p.Promoted[:0]
		for i, t := range status.Topics {
			if chosen := len(c.Topics) == 0 || slices.Contains(c.Topics, t.Name); chosen && t.State == link.Promoted {
				p.Promoted = append(p.Promoted, t)
			} else if chosen && (left == nil || left.State == config.Mirroring) {
				left = &status.Topics[i]
			}
		}
		switch {
		case left == nil:
			return nil
		case left.State == config.Mirroring:
			p.Obstacles, p.Notices = []string{"topic " + left.Name + ": its promotion was taken back, and it is mirrored again"}, append(p.Notices, status.Sync.Notices...)
			return nil
		case !xsync.Sleep(waiting, promotionPoll):
			problem, _ := left.Problem()
			p.Obstacles = []string{fmt.Sprintf("topic %s: it is still %s, and the cluster continues by itself: %s", left.Name, left.State, cmp.Or(problem, "its replicas have not confirmed its end: see 'ottla cluster health'"))}
			return nil
		}
	}
}

// VerifiedPartition is the result of comparing a partition with the source's.
type VerifiedPartition struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	link.Verified
	// Error is why the comparison has not reached the end.
	Error string `json:"error,omitempty"`
}

// verifiedAtOnce is the number of partitions that are compared at the same time.
const verifiedAtOnce = 4

// VerifyMirror has the leaders compare all records of topics that the source still has.
func VerifyMirror(ctx context.Context, cl *kgo.Client, name string, topics []string) ([]*VerifiedPartition, error) {
	all, leaders := []*VerifiedPartition{}, map[*VerifiedPartition]int32{}
	meta, err := client.MetadataOf(ctx, cl, client.List(topics))
	if err != nil {
		return nil, err
	}
	for _, t := range meta.Topics {
		if err := client.ErrorForCode(t.ErrorCode, nil); err != nil {
			all = append(all, &VerifiedPartition{Topic: client.Deref(t.Topic), Partition: -1, Error: client.Explain(err)})
		}
		for _, p := range t.Partitions {
			v := &VerifiedPartition{Topic: client.Deref(t.Topic), Partition: p.Partition}
			if all, leaders[v] = append(all, v), p.Leader; p.Leader < 0 {
				v.Error = "it has no leader"
			}
		}
	}
	slices.SortFunc(all, func(a, b *VerifiedPartition) int {
		return client.ComparePartitions(client.Partition{Topic: a.Topic, Number: a.Partition}, client.Partition{Topic: b.Topic, Number: b.Partition})
	})
	return all, xsync.Each(ctx, verifiedAtOnce, all, func(ctx context.Context, v *VerifiedPartition) error {
		v.run(ctx, cl, leaders[v], name)
		return nil
	})
}

// run compares up to the end that the partition has at its first step.
func (v *VerifiedPartition) run(ctx context.Context, cl *kgo.Client, leader int32, mirror string) {
	for first := true; v.Error == "" && v.Difference == "" && (first || v.Next < v.End); first = false {
		r, err := commandMirrorAt(ctx, cl, leader, link.Command{Action: link.Verify, Name: mirror, Topics: []string{v.Topic}, Partition: v.Partition, Offset: v.Next})
		if err != nil || r.Verified == nil {
			v.Error = cmp.Or(err, errors.New("the partition's leader has not returned the result of the comparison")).Error()
			return
		}
		if r.Verified.Records += v.Records; !first {
			r.Verified.End, r.Verified.Notices = v.End, v.Notices
		}
		v.Verified = *r.Verified
	}
}
