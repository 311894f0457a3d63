package backup

import (
	"context"
	"errors"
	"maps"
	"reflect"
	"time"

	"ottla/internal/backup/point"
	"ottla/internal/controller"
	"ottla/internal/metadata"
	"ottla/internal/tier"
	"ottla/internal/tier/extent"
	"ottla/internal/xsync"
)

// recheckIntervals is the number of remote.log.manager.task.interval.ms after which the description
// is read again: an hour by default.
const recheckIntervals = 120

// runDescription keeps a list of the tiered topics in the bucket, so that they can be restored
// without a point.
func (s *Service) runDescription(ctx context.Context, c *tier.Catalog) {
	var (
		img            *metadata.Image
		topics, stored []point.Described
		storedIn       string // the marker of that bucket
		due            time.Duration
		failing        bool
	)
	interval := s.o.Config.Remote.TaskInterval
	for xsync.Sleep(ctx, interval) {
		if now := s.o.Image(); now != img {
			img, topics = now, describeTiered(now)
		}
		marker, unmarked := s.tier.Marker()
		if unmarked != nil || c.Shared() != nil || s.o.Elapsed() < due && marker == storedIn && reflect.DeepEqual(topics, stored) {
			continue
		}
		err := storeDescription(ctx, c, topics)
		if due = 0; err == nil {
			stored, storedIn, due = topics, marker, s.o.Elapsed()+recheckIntervals*interval
		}
		failed := err != nil && !errors.Is(err, tier.ErrTooEarly) && !errors.Is(err, tier.ErrNoMarker) && ctx.Err() == nil
		if failed && !failing {
			s.o.Log.Warn("the list of tiered topics in the bucket is not updated yet", "error", err)
		}
		failing = failed
	}
}

func describeTiered(img *metadata.Image) []point.Described {
	topics := []point.Described{}
	for _, name := range controller.TieredTopics(img) {
		t, configs := img.TopicByName(name), maps.Clone(img.Configs(metadata.ResourceTopic, name))
		if t == nil || t.NumPartitions() == 0 || !backedUp(img, name) {
			continue
		}
		maps.DeleteFunc(configs, func(key, _ string) bool {
			return !keepsConfig(img, &metadata.ConfigRecord{ResourceType: metadata.ResourceTopic, ResourceName: name, Name: key})
		})
		first := t.Partition(0)
		topics = append(topics, point.Described{
			Name: name, ID: metadata.FormatUUID(t.ID), Partitions: int32(t.NumPartitions()), Replicas: int32(len(first.Replicas) - len(first.Adding)), Configs: configs,
		})
	}
	return topics
}

// storeDescription makes topics the newest description, unless it is, and deletes the others.
func storeDescription(ctx context.Context, c *tier.Catalog, topics []point.Described) error {
	old, err := point.ListDescriptions(ctx, c.Store)
	if err != nil {
		return err
	}
	newest, stored := point.Description{}, []point.Described{}
	if len(old) > 0 {
		newest = old[len(old)-1]
		if stored, err = newest.Read(ctx, c.Store); err != nil && !extent.IsDamage(err) {
			return err
		}
	}
	if reflect.DeepEqual(stored, topics) {
		old = old[:max(0, len(old)-1)]
	} else if err := point.WriteDescription(ctx, c.Store, newest.Number+1, topics); err != nil {
		return err
	}
	if len(old) == 0 {
		return nil
	}
	err = c.MayDelete(ctx)
	for ; err == nil && len(old) > 0; old = old[1:] {
		err = c.Store.Delete(ctx, old[0].Key())
	}
	return err
}
