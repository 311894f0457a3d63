package operations

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
)

// checkSettings fails if a setting differs from what the operator has asked for.
func (w *world) checkSettings() { w.compareSettings(w.readSettings()) }

func (w *world) compareSettings(found settings) {
	all := slices.AppendSeq(slices.Collect(maps.Keys(found)), maps.Keys(w.settings))
	slices.SortFunc(all, func(a, b setting) int { return cmp.Or(cmp.Compare(a.name, b.name), cmp.Compare(a.key, b.key)) })
	for _, at := range all {
		if found[at] != w.settings[at] {
			fail(changed, at.name, "%s of %s %s is %q, and should be %q", at.key, at.kind, at.name, found[at], w.settings[at])
		}
	}
}

func (w *world) readSettings() (found settings) {
	eventually("", func() error {
		found = settings{}
		return errors.Join(w.readConfigs(found), w.readACLs(found), w.readQuotas(found), w.readSubjects(found))
	})
	return found
}

var configKinds = map[kmsg.ConfigResourceType]struct {
	name   string
	source kmsg.ConfigSource
}{
	kmsg.ConfigResourceTypeTopic:       {ofTopic, kmsg.ConfigSourceDynamicTopicConfig},
	kmsg.ConfigResourceTypeGroupConfig: {ofGroup, kmsg.ConfigSourceGroupConfig},
	kmsg.ConfigResourceTypeBroker:      {ofBroker, kmsg.ConfigSourceDynamicDefaultBrokerConfig},
}

// states are configs that no operator sets.
var states = []string{config.FormerTopics, config.PruneKeep}

func (w *world) readConfigs(found settings) error {
	listed, err := w.listTopics(admin)
	if err != nil {
		return err
	}
	req := &kmsg.DescribeConfigsRequest{}
	add := func(kind kmsg.ConfigResourceType, name string) {
		req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kind, ResourceName: name})
	}
	add(kmsg.ConfigResourceTypeBroker, "")
	for _, q := range queues {
		add(kmsg.ConfigResourceTypeGroupConfig, q.group)
	}
	for _, t := range listed {
		if !config.IsInternal(*t.Topic) && !isSaved(*t.Topic) {
			add(kmsg.ConfigResourceTypeTopic, *t.Topic)
			found.set(ofTopic, *t.Topic, partitionCount, strconv.Itoa(len(t.Partitions)))
		}
	}
	resp, err := req.RequestWith(context.Background(), w.site.client(admin))
	if err != nil {
		return err
	}
	for _, r := range resp.Resources {
		err = cmp.Or(err, kerr.ErrorForCode(r.ErrorCode))
		for _, c := range r.Configs {
			if kind := configKinds[r.ResourceType]; (c.Source == kind.source || config.MayBeNote(c.Name)) && c.Value != nil && !slices.Contains(states, c.Name) {
				found.set(kind.name, r.ResourceName, c.Name, *c.Value)
			}
		}
	}
	return err
}

func (w *world) readACLs(found settings) error {
	req := &kmsg.DescribeACLsRequest{
		ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}
	resp, err := req.RequestWith(context.Background(), w.site.client(admin))
	if err != nil {
		return err
	}
	for _, r := range resp.Resources {
		if isSaved(r.ResourceName) {
			continue
		}
		for _, a := range r.ACLs {
			right := fmt.Sprintf("%v on %v %v %s from %s", a.Operation, r.ResourcePatternType, r.ResourceType, r.ResourceName, a.Host)
			found.set("principal", a.Principal, right, a.PermissionType.String())
		}
	}
	return kerr.ErrorForCode(resp.ErrorCode)
}

func (w *world) readQuotas(found settings) error {
	resp, err := new(kmsg.DescribeClientQuotasRequest).RequestWith(context.Background(), w.site.client(admin))
	if err != nil {
		return err
	}
	for _, e := range resp.Entries {
		var entity []string
		for _, part := range e.Entity {
			entity = append(entity, part.Type+"="+*part.Name)
		}
		slices.Sort(entity)
		for _, v := range e.Values {
			found.set("quota", fmt.Sprint(entity), v.Key, fmt.Sprint(v.Value))
		}
	}
	return kerr.ErrorForCode(resp.ErrorCode)
}

func (w *world) readSubjects(found settings) error {
	var versions []struct {
		Subject, Schema string
		ID              int
	}
	err := w.site.request(admin, http.MethodGet, "/schemas", nil, &versions)
	for _, v := range versions {
		found.set("subject", v.Subject, "schema "+strconv.Itoa(v.ID), v.Schema)
	}
	return err
}
