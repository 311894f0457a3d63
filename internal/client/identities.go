package client

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/fetch"
	"ottla/internal/former"
)

// identity is a topic with its former names and ids, and the configs that say what becomes of a record.
type identity struct {
	former.Identity
	// configs has the values in force of identityKeys, unless unread says why not.
	configs map[string]string
	unread  error
}

var identityKeys = []string{
	config.FormerTopics, config.RestoreFrom, config.MirrorState, config.DelayTarget, config.DelayPaused,
	"cleanup.policy", "retention.ms", "delete.retention.ms", "max.message.bytes",
}

// number is 0 for a config that is not known.
func (t *identity) number(key string) int64 {
	n, _ := strconv.ParseInt(t.configs[key], 10, 64)
	return n
}

func (t *identity) compacted() bool { return strings.Contains(t.configs["cleanup.policy"], "compact") }

// identities are the topics that the user may describe.
type identities struct {
	byName, byID map[string]*identity
	// copies have former topics, and can be read. They are sorted by name.
	copies []*identity
}

// of also takes a topic that was created after the identities were read.
func (all *identities) of(name, id string) *identity {
	if t := all.byName[name]; t != nil && t.ID == id {
		return t
	}
	return &identity{Identity: former.Identity{Name: name, ID: id}}
}

func (all *identities) isMirrored(name string) bool {
	t := all.byName[name]
	return t != nil && t.configs[config.MirrorState] != ""
}

func readIdentities(ctx context.Context, cl *kgo.Client) (*identities, error) {
	meta, err := metadataOf(ctx, cl, nil)
	if err != nil {
		return nil, fetch.MayPass(err)
	}
	all := &identities{byName: map[string]*identity{}, byID: map[string]*identity{}}
	for _, m := range meta.Topics {
		t := &identity{Identity: former.Identity{Name: deref(m.Topic), ID: formatID(m.TopicID)}, configs: map[string]string{}}
		all.byName[t.Name], all.byID[t.ID] = t, t
	}
	names := slices.Sorted(maps.Keys(all.byName))
	for some := range slices.Chunk(names, topicsPerRequest) {
		withheld, err := all.describe(ctx, cl, some)
		if err != nil {
			return nil, fetch.MayPass(err)
		}
		for _, id := range brokerIDs(meta) {
			if left, err := all.describe(ctx, cl.Broker(int(id)), withheld); err == nil {
				withheld = left
			}
		}
	}
	for _, name := range names {
		t := all.byName[name]
		if t.Former = former.Parse(t.configs[config.FormerTopics]); t.Former != nil && t.configs[config.RestoreFrom] == "" {
			all.copies = append(all.copies, t)
		}
	}
	return all, nil
}

// describe returns the topics whose former ones a broker has withheld. A release before 0.5.0 takes them for a secret.
func (all *identities) describe(ctx context.Context, from kmsg.Requestor, names []string) (withheld []string, _ error) {
	if len(names) == 0 {
		return nil, nil
	}
	req := kmsg.NewPtrDescribeConfigsRequest()
	for _, name := range names {
		req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name, ConfigNames: identityKeys})
	}
	resp, err := req.RequestWith(ctx, from)
	if err != nil {
		return nil, err
	}
	for _, r := range resp.Resources {
		t := all.byName[r.ResourceName]
		if t == nil {
			continue
		}
		if t.unread = ErrorForCode(r.ErrorCode, r.ErrorMessage); kerr.IsRetriable(t.unread) {
			return nil, t.unread
		}
		for _, c := range r.Configs {
			if t.configs[c.Name] = deref(c.Value); c.Name == config.FormerTopics && c.IsSensitive {
				withheld = append(withheld, t.Name)
			}
		}
	}
	return withheld, nil
}
