package cli

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"ottla/internal/backup/restore"
	"ottla/internal/client"
	"ottla/internal/client/display"
	"ottla/internal/config"
	"ottla/internal/datadir"
	"ottla/internal/health"
	"ottla/internal/topicrule"
)

// This file has the warnings of plans that come from a bucket or a stopped node, which package client cannot read.

// erasuresKnown says which erasures a restore keeps.
func erasuresKnown(withErased bool, when string) string {
	if withErased {
		return "So do erased keys, because of --with-erased-keys"
	}
	return "Only those are left out whose erasure 'ottla topic erase-key' has recorded " + when + "; erase any others again"
}

func nodeRestoreWarnings(r *restore.Report, withErased bool) client.Warnings {
	all := client.Warnings{
		client.Warning{Code: client.RecordsLost, Unknown: true}.Saying("the new cluster has %s, and lacks all that is newer", origin(r)),
		client.Warning{Code: client.OffsetsOutdated, Unknown: true}.Saying("groups will repeat the records that they have read since then"),
	}
	if r.Point == "" {
		all[1] = client.Warning{Code: client.OffsetsDeleted}.Saying("without a restore point, all groups lose their offsets")
	}
	if w := (client.Warning{Code: client.ValuesReverted, Unknown: true}); r.Compacted && r.Point == "" {
		all = append(all, w.Saying("deleted keys of compacted topics may come back. Without a restore point it is unknown which keys were erased, so erase them again"))
	} else if r.Compacted {
		all = append(all, w.Saying("keys that were deleted from compacted topics since then come back. %s", erasuresKnown(withErased, "before the newest point")))
	}
	lost := map[string]int64{}
	for _, l := range r.Lost {
		lost[l.Topic] += l.Last - l.First + 1
	}
	for _, topic := range slices.Sorted(maps.Keys(lost)) {
		w := client.Warning{Code: client.RecordsLost, Topic: topic, Records: lost[topic]}
		all = append(all, w.Saying("%s lacks %s, whose objects are damaged or missing", topic, client.CountOf(lost[topic], "offset")))
	}
	for _, s := range r.Stale {
		all = append(all, client.Warning{Code: client.RecordsLost, Topic: s.Topic, Unknown: true}.Saying("%s", s))
	}
	for _, topic := range r.Fewer {
		all = append(all, client.Warning{Code: client.DurabilityLowered, Topic: topic}.Saying("%s gets fewer replicas than it had", topic))
	}
	return all
}

// warnings needs the topic's own configs, and all configs and the replicas that the cluster has accepted for it.
func (t *topicRestore) warnings(ctx context.Context, r restoredTopic, own, configs map[string]string) (all client.Warnings) {
	add := func(code client.WarningCode, unknown bool, format string, args ...any) {
		all = append(all, client.Warning{Code: code, Topic: t.name, Unknown: unknown}.Saying(format, args...))
	}
	if t.aside != "" { // it brings back all that was set aside, and keeps it
		if from := t.point.Heads[t.keys[0]].Topic; client.CompactionOf(ctx, t.client, from).Enabled {
			add(client.ValuesReverted, true, "%s gets keys that were deleted from %s since. %s", t.name, from, erasuresKnown(t.erased, "after the oldest restore point"))
		}
		return all
	}
	add(client.RecordsLost, true, "%s lacks what was written to %s after %s", t.name, t.topic, display.Time(&r.Time))
	if r.Replicas < t.result().Replicas {
		add(client.DurabilityLowered, false, "%s gets fewer replicas than it had", t.name)
	}
	created := topicrule.Topic{Name: t.name, Partitions: r.Partitions, Configs: own}
	all = append(all, client.Proposal{CreatedTopics: []topicrule.Topic{created}}.Warnings(ctx, t.client)...)
	if r.Bytes == 0 {
		return all
	}
	if strings.Contains(configs["cleanup.policy"]+t.oldConfigs["cleanup.policy"], "compact") {
		erased := erasuresKnown(t.erased, "in this cluster")
		if errors.Is(client.NoteErasure(ctx, t.client, t.topic, nil), client.ErrNoErasures) {
			erased = "So do erased keys, because the cluster runs an older release; erase them again"
		}
		add(client.ValuesReverted, true, "%s gets the keys that were deleted from %s since then. %s", t.name, t.topic, erased)
	}
	if r.Paused {
		add(client.RecordsRepeated, true, "once started, %s delivers records that were cancelled since, or that its target no longer has", t.name)
	} else {
		add(client.OffsetsDeleted, true, "groups have no offsets in %s, so they may repeat or skip its records", t.name)
	}
	ms, err := strconv.ParseInt(configs["retention.ms"], 10, 64)
	if err == nil && ms >= 0 && ms < time.Since(r.Time).Milliseconds() && strings.Contains(configs["cleanup.policy"], "delete") {
		add(client.RecordsDeleted, false, "%s will lose its records again, because the point is older than its retention.ms. To keep them, give --topic-config retention.ms=-1", t.name)
	} else if name := t.stricterConfig(); name != "" {
		add(client.RecordsDeleted, true, "%s may lose restored records because of the %s in --topic-config", t.name, name)
	}
	if t.name != t.topic {
		all = append(all, client.Proposal{Copied: map[string]string{t.topic: t.name}}.Warnings(ctx, t.client)...)
	}
	return all
}

// stricterConfig returns a key of --topic-config that may delete what the topic has kept, or "".
func (t *topicRestore) stricterConfig() string {
	for _, setting := range t.configs {
		name, value, _ := strings.Cut(setting, "=")
		key, _ := config.Lookup(config.ScopeTopic, name)
		if config.DeletesRecords(name, cmp.Or(t.oldConfigs[name], key.Default), value) {
			return name
		}
	}
	return ""
}

func recoveryWarnings(r *datadir.Recovery) client.Warnings {
	if len(r.Obstacles) > 0 {
		return nil
	}
	w := client.Warning{Code: client.RecordsLost, Unknown: true}
	all := client.Warnings{w.Saying("any changes that the cluster made without this node after %s are lost", display.Time(&r.LastChange))}
	byTopic := map[string][]string{}
	for _, partition := range slices.Concat(r.Absent, r.Behind) {
		topic := partition[:max(0, strings.LastIndex(partition, "-"))]
		byTopic[topic] = append(byTopic[topic], partition)
	}
	for _, w.Topic = range slices.Sorted(maps.Keys(byTopic)) {
		all = append(all, w.Saying("no in-sync replica is left for %s", someOf(byTopic[w.Topic])))
	}
	return all
}

func bucketWarnings(c health.BucketCommand) client.Warnings {
	deleted := client.Warning{Code: client.BackupDeleted}
	switch c.Action {
	case health.Adopt:
		w := client.Warning{Code: client.RecordsLost, Unknown: true}
		return client.Warnings{w.Saying("the topics continue without the newer records in the bucket, which are set aside")}
	case health.DeletePoints:
		return client.Warnings{deleted.Saying("without restore points, you cannot return the cluster or a deleted topic to an earlier moment")}
	case health.DeleteSetAside:
		return client.Warnings{deleted.Saying("the records that are set aside as %s can no longer be restored", strings.Join(c.Names, ", "))}
	}
	return nil
}
