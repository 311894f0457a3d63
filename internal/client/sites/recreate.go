package sites

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/client"
	"ottla/internal/config"
	"ottla/internal/fetch"
	"ottla/internal/mirror/link"
)

// Release 0.4.0 cannot cut off a tail, and its mirror gives a deleted topic the settings of the
// other side. So there a Reversal deletes the topic, creates it again and holds it.

// lacksTruncation is false for each error that can pass, because none of those may delete a topic.
func lacksTruncation(err error) bool { return errors.As(err, new(link.ReleaseError)) }

// mustRecreate tells whether a broker of the old side cannot truncate.
func (r *Reversal) mustRecreate(ctx context.Context) bool {
	_, err := CommandMirror(ctx, r.Old, link.Command{Action: link.Truncate, Name: r.Name, DryRun: true})
	return lacksTruncation(err)
}

// checkRecreation makes the plan of step 4 before anything is held. Its obstacles can pass, and its errors cannot.
func (r *Reversal) checkRecreation(ctx context.Context, forward *link.Status, hold link.Command) error {
	if r.DryRun || !r.mustRecreate(ctx) {
		return nil
	}
	dry := *r
	dry.DryRun = true
	return dry.cutOff(ctx, forward, hold, true, &Reversed{Result: &link.Result{}})
}

// planRecreations leaves out the topics that give up nothing: their groups are within the logs.
func (r *Reversal) planRecreations(ctx context.Context, tails []*tail, s *sides) ([]*tail, error) {
	tails = slices.DeleteFunc(tails, func(t *tail) bool { return !t.changes() })
	for _, t := range tails {
		if err := r.planRecreation(ctx, t, s); err != nil {
			return nil, err
		}
	}
	return tails, nil
}

// planRecreation notes the settings of a topic, and fails if the old side would not take them again.
func (r *Reversal) planRecreation(ctx context.Context, t *tail, s *sides) error {
	if t.replaced = true; config.IsInternal(t.Topic) { // the mirror creates it
		return nil
	}
	kept, err := r.keptSettings(ctx, t.Topic) // a client may have created the topic since
	if err != nil {
		return err
	}
	t.own = cmp.Or(kept, &client.NewTopics{
		Names: []string{t.Topic}, Partitions: int32(min(len(t.cuts), len(s.newEnds[t.Topic]))), ReplicationFactor: t.replicas,
		Configs: lastingConfigs(s.configs, t.Topic), Timeout: r.Timeout,
	})
	trial := *t.own
	trial.Names, trial.DryRun, trial.IfNotExists = []string{t.Topic, t.As}, true, true // settings are checked only under a free name
	if err := cmp.Or(r.checkDelete(ctx, t.Topic), r.create(ctx, trial)); err != nil {
		return fmt.Errorf("topic %s cannot be truncated by Ottla 0.4.0, and cannot be created again: %w. Upgrade this cluster, or leave the topic out with --exclude", t.Topic, err)
	}
	return nil
}

// lastingConfigs returns those that are set on a topic, and are no state of its log.
func lastingConfigs(all kadm.ResourceConfigs, topic string) map[string]string {
	described, _ := all.On(topic, nil)
	configs := map[string]string{}
	for _, c := range described.Configs {
		state := slices.Contains([]string{config.MirrorName, config.MirrorState, config.FormerTopics}, c.Key) || strings.Contains(c.Key, ".replication.throttled.")
		if c.Source == kmsg.ConfigSourceDynamicTopicConfig && c.Value != nil && !state {
			configs[c.Key] = *c.Value
		}
	}
	return configs
}

func (r *Reversal) checkDelete(ctx context.Context, topic string) error {
	req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}, IncludeTopicAuthorizedOperations: true}
	meta, err := req.RequestWith(ctx, r.Old)
	if err == nil && len(meta.Topics) == 1 && meta.Topics[0].AuthorizedOperations&(1<<kmsg.ACLOperationDelete) == 0 {
		return errors.New("you need Delete on it")
	}
	return err
}

func (r *Reversal) create(ctx context.Context, n client.NewTopics) error {
	created, err := client.CreateTopics(ctx, r.Old, n)
	for _, c := range created {
		if c.Error != nil {
			return errors.New(c.Error.String())
		}
	}
	return err
}

// replace deletes a topic whose records are saved. The mirror creates it again, unless it has own settings.
func (r *Reversal) replace(ctx context.Context, t *tail, hold link.Command) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	ctx = context.WithoutCancel(ctx)
	if t.own == nil {
		return deleteTopic(ctx, r.Old, t.Topic)
	}
	kept := *t.own
	kept.Names, kept.IfNotExists = []string{settingsTopic(t.Topic)}, true
	if err := r.create(ctx, kept); err != nil {
		return fmt.Errorf("its settings are not saved in %s: %w", kept.Names[0], err)
	}
	if err := deleteTopic(ctx, r.Old, t.Topic); err != nil {
		return err
	}
	return r.recreate(ctx, t, hold)
}

func deleteTopic(ctx context.Context, cl *kgo.Client, topic string) error {
	problems, err := client.DeleteTopics(ctx, cl, []string{topic}, false)
	if p := problems[topic]; p != nil {
		return fmt.Errorf("%s is not deleted: %s", topic, p)
	}
	return err
}

func (r *Reversal) recreate(ctx context.Context, t *tail, hold link.Command) error {
	if err := r.create(ctx, *t.own); err != nil {
		return fmt.Errorf("the topic's records are saved and the topic is deleted, but it could not be created again: %w. The topic %s has its settings", err, settingsTopic(t.Topic))
	}
	hold.Topics = t.own.Names
	if err := fetch.Retry(ctx, r.Timeout, func() error { return r.holdEmpty(ctx, t, hold) }); err != nil {
		return err
	}
	return deleteTopic(ctx, r.Old, settingsTopic(t.Topic))
}

// holdEmpty fails with an UnavailableError until the brokers know the new topic.
func (r *Reversal) holdEmpty(ctx context.Context, t *tail, hold link.Command) error {
	held, err := CommandMirror(ctx, r.Old, hold)
	if err != nil {
		return err
	}
	back, err := DescribeMirror(ctx, r.Old, r.Name)
	if err != nil || back == nil {
		return cmp.Or(err, errors.New("the mirror was deleted meanwhile"))
	}
	if here := back.Topic(t.Topic); here == nil || here.State != config.Held || here.ID == t.id {
		return &fetch.UnavailableError{Err: fmt.Errorf("the topic was created again, but the mirror has not made it read-only: %v", held.Obstacles)}
	}
	_, scans, err := client.OpenToEnd(ctx, r.Old, r.Timeout, t.Topic, nil)
	if slices.ContainsFunc(scans, func(p *fetch.Scan) bool { return p.End > 0 }) {
		return errors.New("a producer has written to it while it was created again, and the next attempt saves those records")
	}
	return fetch.MayPass(err)
}
