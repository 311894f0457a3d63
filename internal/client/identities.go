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

// TopicIdentity is a topic with its former names and ids, and the configs that say what becomes of a record.
type TopicIdentity struct {
	former.Identity
	// Configs has the values in force of identityKeys, unless Unread says why not.
	Configs map[string]string
	Unread  error
}

var identityKeys = []string{
	config.FormerTopics, config.RestoreFrom, config.MirrorState, config.DelayTarget, config.DelayPaused,
	"cleanup.policy", "retention.ms", "delete.retention.ms", "max.message.bytes",
}

// Number is 0 for a config that is not known.
func (t *TopicIdentity) Number(key string) int64 {
	n, _ := strconv.ParseInt(t.Configs[key], 10, 64)
	return n
}

// Compacted is false if the configs are unread.
func (t *TopicIdentity) Compacted() bool {
	return strings.Contains(t.Configs["cleanup.policy"], "compact")
}

// TopicIdentities are the topics that the user may describe.
type TopicIdentities struct {
	ByName, ByID map[string]*TopicIdentity
	// Copies have former topics, and can be read. They are sorted by name.
	Copies []*TopicIdentity
}

// Of also takes a topic that was created after the identities were read.
func (all *TopicIdentities) Of(name, id string) *TopicIdentity {
	if t := all.ByName[name]; t != nil && t.ID == id {
		return t
	}
	return &TopicIdentity{Identity: former.Identity{Name: name, ID: id}}
}

// IsMirrored tells whether a mirror writes a topic.
func (all *TopicIdentities) IsMirrored(name string) bool {
	t := all.ByName[name]
	return t != nil && t.Configs[config.MirrorState] != ""
}

// ReadIdentities describes all topics.
func ReadIdentities(ctx context.Context, cl *kgo.Client) (*TopicIdentities, error) {
	meta, err := MetadataOf(ctx, cl, nil)
	if err != nil {
		return nil, fetch.MayPass(err)
	}
	all := &TopicIdentities{ByName: map[string]*TopicIdentity{}, ByID: map[string]*TopicIdentity{}}
	for _, m := range meta.Topics {
		t := &TopicIdentity{Identity: former.Identity{Name: Deref(m.Topic), ID: FormatID(m.TopicID)}, Configs: map[string]string{}}
		all.ByName[t.Name], all.ByID[t.ID] = t, t
	}
	names := slices.Sorted(maps.Keys(all.ByName))
	for some := range slices.Chunk(names, topicsPerRequest) {
		if err := all.describe(ctx, cl, some); err != nil {
			return nil, fetch.MayPass(err)
		}
	}
	for _, name := range names {
		t := all.ByName[name]
		if t.Former = former.Parse(t.Configs[config.FormerTopics]); t.Former != nil && t.Configs[config.RestoreFrom] == "" {
			all.Copies = append(all.Copies, t)
		}
	}
	return all, nil
}

func (all *TopicIdentities) describe(ctx context.Context, from kmsg.Requestor, names []string) error {
	req := kmsg.NewPtrDescribeConfigsRequest()
	for _, name := range names {
		req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name, ConfigNames: identityKeys})
	}
	resp, err := req.RequestWith(ctx, from)
	if err != nil {
		return err
	}
	for _, r := range resp.Resources {
		t := all.ByName[r.ResourceName]
		if t == nil {
			continue
		}
		if t.Unread = ErrorForCode(r.ErrorCode, r.ErrorMessage); kerr.IsRetriable(t.Unread) {
			return t.Unread
		}
		for _, c := range r.Configs {
			t.Configs[c.Name] = Deref(c.Value)
		}
	}
	return nil
}

// IsCopied tells whether another topic has or had the records of one.
func (all *TopicIdentities) IsCopied(t *TopicIdentity) bool {
	return t.Former != nil || slices.ContainsFunc(all.Copies, func(other *TopicIdentity) bool {
		return slices.ContainsFunc(other.Former, func(f former.Topic) bool { return f.ID == t.ID })
	})
}
