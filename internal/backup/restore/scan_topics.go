package restore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"ottla/internal/backup/point"
	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/tier/extent"
)

// findTopics returns the described topics, and guesses the others that have extents.
func (r *restorer) findTopics(ctx context.Context) (map[metadata.UUID]*point.Described, error) {
	topics, err := r.readDescription(ctx)
	if err != nil {
		return nil, err
	}
	var guessed []*point.Described
	for _, k := range point.SortedKeys(r.scanned) {
		head := r.scanned[k].head
		if len(head.Refs) == 0 || config.IsInternal(head.Topic) { // a backup has left those
			continue
		}
		if topics[k.TopicID] == nil {
			topics[k.TopicID] = &point.Described{
				Name: head.Topic, ID: metadata.FormatUUID(k.TopicID),
				Configs: map[string]string{config.RemoteEnable: "true", "retention.ms": "-1", "retention.bytes": "-1"},
			}
			guessed = append(guessed, topics[k.TopicID])
		}
		topics[k.TopicID].Partitions = max(topics[k.TopicID].Partitions, k.Partition+1)
	}
	if len(topics) == 0 {
		return nil, errors.New("the cluster has neither restore points nor readable records of tiered topics in the bucket")
	}
	r.nameGuessed(topics, guessed)
	return topics, nil
}

func (r *restorer) readDescription(ctx context.Context) (map[metadata.UUID]*point.Described, error) {
	topics := map[metadata.UUID]*point.Described{}
	all, err := point.ListDescriptions(ctx, r.Source)
	if err != nil || len(all) == 0 {
		return topics, err
	}
	described, err := all[len(all)-1].Read(ctx, r.Source)
	if extent.IsDamage(err) {
		r.warnf("The object that describes the tiered topics is damaged, so the restore must guess their configs: %v.", err)
	} else if err != nil {
		return nil, err
	}
	for _, t := range described {
		id, err := metadata.ParseUUID(t.ID)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", all[len(all)-1].Key(), err)
		}
		topics[id] = &t
	}
	return topics, nil
}

// nameGuessed does not choose between topics with one name: each guessed one gets its id appended.
func (r *restorer) nameGuessed(topics map[metadata.UUID]*point.Described, guessed []*point.Described) {
	const maxStem = 249 - len("-") - 22 // a topic's name has at most 249 characters
	uses := map[string]int{"": 1}
	for _, t := range topics {
		uses[t.Name]++
	}
	var names []string
	for _, t := range guessed {
		if old := t.Name; uses[old] > 1 {
			t.Name = old[:min(len(old), maxStem)] + "-" + t.ID
			r.warnf("Several topics had the name %q, one after the other. One of them is restored as %s.", old, t.Name)
		}
		names = append(names, t.Name)
	}
	slices.Sort(names)
	if len(names) > 0 {
		r.warnf("Configs and partition counts are guessed for %s: the bucket does not describe them. They may be deleted topics. "+
			"They keep all records, are not compacted, and lack the last partitions if those have no objects.", strings.Join(names, ", "))
	}
}
