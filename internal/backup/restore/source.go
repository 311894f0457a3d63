package restore

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"ottla/internal/backup/point"
	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/objstore"
	"ottla/internal/textfile"
	"ottla/internal/tier/extent"
)

// timeFormat has milliseconds, so that --at with it chooses that very point.
const timeFormat = "2006-01-02T15:04:05.000Z"

func (r *restorer) readPoint(ctx context.Context) error {
	if r.Plan.Scanned != "" {
		return r.scanBucket(ctx)
	}
	names, err := point.List(ctx, r.Source)
	if err != nil {
		return err
	}
	r.point, err = point.Read(ctx, r.Source, names, r.Plan.Point)
	return NameReadable(ctx, r.Source, names, err)
}

// NameReadable turns the damage of a point's own objects into an error that names the newest point
// which can be read. No choice of topics helps against it, so the result is no *extent.DamageError.
// Other errors stay as they are.
func NameReadable(ctx context.Context, root objstore.Store, names []point.Name, damage error) error {
	if !extent.IsDamage(damage) {
		return damage
	}
	switch newest, err := newestReadable(ctx, root, names); {
	case err != nil:
		return err
	case newest != point.Name{}:
		return fmt.Errorf("%s. The newest point that can be read is %s. To restore it, give --at %s", damage.Error(), newest, newest.UTC().Format(timeFormat))
	}
	return fmt.Errorf("%s, and no other point can be read: put the object back, or restore the tiered topics with --without-points", damage.Error())
}

// newestReadable returns the zero Name if all points are damaged.
func newestReadable(ctx context.Context, root objstore.Store, names []point.Name) (newest point.Name, _ error) {
	for _, series := range slices.Backward(point.BySeries(names)) {
		for p, err := range point.Replay(ctx, root, series) {
			if err == nil {
				newest = p.Name
			} else if !extent.IsDamage(err) {
				return newest, err
			}
		}
		if newest != (point.Name{}) {
			break
		}
	}
	return newest, nil
}

// selectTopics removes from the point what the plan leaves out.
func (r *restorer) selectTopics(context.Context) error {
	if len(r.Plan.Topics) > 0 {
		if err := r.removeOthers(); err != nil {
			return err
		}
	}
	maps.DeleteFunc(r.point.Partitions, func(k extent.Key, _ point.Partition) bool { return r.point.Image.TopicByID(k.TopicID) == nil })
	return nil
}

// findTiered finds the heads that stay in the bucket. A topic that lacks the tombstones of erased keys
// must be read, so it goes to the disks, and the new cluster uploads it again.
func (r *restorer) findTiered(context.Context) error {
	for k, part := range r.point.Partitions {
		head, topic, erased := r.point.Heads[k], r.point.Image.TopicByID(k.TopicID).Name, r.erased[k.TopicID]
		if head.Tiered && part.Start < part.Tail && r.isTiered(topic) && (erased == nil || len(erased.Later) == 0) {
			r.tiered[k] = head.From(part.Start) // the check of a point ignores the objects below its start
		}
	}
	return nil
}

func (r *restorer) removeOthers() (err error) {
	img := r.point.Image
	if audit := r.Config.Security.AuditTopic; r.Draft && img.TopicByName(audit) != nil {
		r.Plan.Topics = append(slices.Clip(r.Plan.Topics), audit) // other nodes may not know its name
	}
	r.Plan.Topics = sortedSet(r.Plan.Topics)
	var known []string
	var removals []metadata.Message
	for t := range img.Topics() {
		if known = append(known, t.Name); !config.IsInternal(t.Name) && !slices.Contains(r.Plan.Topics, t.Name) {
			removals = append(removals, &metadata.RemoveTopicRecord{TopicID: t.ID})
		}
	}
	for _, name := range r.Plan.Topics {
		if img.TopicByName(name) == nil {
			return fmt.Errorf("--only: %w", textfile.Unknown("topic", name, known))
		}
	}
	r.point.Image, _, err = img.Apply(removals, 0, 0)
	return err
}
