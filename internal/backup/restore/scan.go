package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/zeebo/xxh3"

	"ottla/internal/backup/point"
	"ottla/internal/metadata"
	"ottla/internal/objstore"
	"ottla/internal/tier/extent"
	"ottla/internal/xsync"
)

// scanned is what the objects of a partition say without a point.
type scanned struct {
	sizes map[extent.Name]int64
	head  extent.Head
	// last is the footer of the last extent.
	last       *extent.Footer
	producerID int64 // the highest
	// unreadable are objects whose offsets are unknown.
	unreadable []error
}

// foreignProducerIDs is where the ids begin that no cluster hands out, such as a schema registry's.
const foreignProducerIDs = 1 << 62

// scanBucket makes the point from the extents and the description of the tiered topics. Its name
// has a hash of them, because each node scans for itself.
func (r *restorer) scanBucket(ctx context.Context) error {
	r.scanned = map[extent.Key]*scanned{}
	for l, err := range extent.ListObjects(ctx, r.Source, extent.Data) {
		if err != nil {
			return err
		}
		r.scanned[l.Key] = &scanned{sizes: l.Sizes}
	}
	err := xsync.Each(ctx, workers, point.SortedKeys(r.scanned), func(ctx context.Context, k extent.Key) error {
		return r.scanned[k].scan(ctx, extent.Objects{Store: r.Source, Key: k})
	})
	if err != nil {
		return err
	}
	r.warnf("Without a restore point, only the uploaded records of tiered topics are restored. " +
		"The new cluster lacks newer records, other topics, the offsets of groups, ACLs, users, quotas, schemas and cluster-wide configs.")
	r.warnf("Records that were trimmed or had expired may return. A transaction may be only partly restored, because each partition ends where its uploads did.")
	topics, err := r.findTopics(ctx)
	if err != nil {
		return err
	}
	if err := r.makePoint(topics); err != nil {
		return err
	}
	if r.Draft {
		r.Plan.Point.Series.Random = r.hashPoint()
	} else if r.Plan.Point.Series.Random != r.hashPoint() {
		return errors.New("the objects of the old cluster have changed since this restore began: stop that cluster, empty the folders of all nodes and begin again")
	}
	return nil
}

func (s *scanned) scan(ctx context.Context, o extent.Objects) (err error) {
	if s.head, err = o.Scan(ctx, s.sizes); err != nil {
		return err
	}
	for ref, err := range o.Walk(ctx, s.head.Refs, -1) {
		if err != nil {
			return err
		}
		if _, exists := s.sizes[ref.Name]; exists && ref.Level == 0 {
			if err := s.readProducers(ctx, o, ref); err != nil {
				return err
			}
		}
		delete(s.sizes, ref.Name)
	}
	// Scan skips what it cannot read, which leaves no gap at either end of the head.
	for _, name := range slices.SortedFunc(maps.Keys(s.sizes), extent.Name.Compare) {
		ref, err := o.Trailer(ctx, name, s.sizes[name])
		if err == nil && ref.Level == 0 {
			_, err = o.Verify(ctx, ref, io.Discard)
		}
		if err != nil && !extent.IsDamage(err) {
			return err
		}
		if err != nil && !errors.Is(err, objstore.ErrNotFound) {
			s.unreadable = append(s.unreadable, err)
		}
	}
	s.sizes = nil
	return nil
}

// readProducers is needed for each extent, because a state omits the producers that have expired.
func (s *scanned) readProducers(ctx context.Context, o extent.Objects, ref extent.Ref) error {
	footer, state, err := o.FooterAndState(ctx, ref)
	if extent.IsDamage(err) {
		return nil // the survey or the copy names it
	} else if err != nil {
		return err
	}
	s.last = footer
	for _, p := range state.Producers {
		if p.ID < foreignProducerIDs {
			s.producerID = max(s.producerID, p.ID)
		}
	}
	return nil
}

// makePoint leaves out the features. So the first controller adds all that a new cluster gets,
// such as the users of ottla.bootstrap.scram.
func (r *restorer) makePoint(topics map[metadata.UUID]*point.Described) error {
	ids := &metadata.ProducerIdsRecord{BrokerID: -1, BrokerEpoch: -1, NextProducerID: 1}
	records := []metadata.Message{ids}
	for id, t := range topics {
		records = append(records, &metadata.TopicRecord{Name: t.Name, TopicID: id})
		for name, value := range t.Configs {
			records = append(records, &metadata.ConfigRecord{ResourceType: metadata.ResourceTopic, ResourceName: t.Name, Name: name, Value: &value})
		}
	}
	var heads []extent.Head
	for k, s := range r.scanned {
		if t := topics[k.TopicID]; t != nil {
			s.head.Topic, s.head.Tiered = t.Name, true
			heads, ids.NextProducerID = append(heads, s.head), max(ids.NextProducerID, s.producerID+1)
		}
	}
	img, _, err := metadata.Empty().Replace(records, 0, 0)
	if err != nil {
		return fmt.Errorf("the topics in the bucket: %w", err)
	}
	r.point = point.OfHeads(r.Plan.Point, img, heads)
	for id, t := range topics {
		for partition := range t.Partitions {
			k := extent.Key{TopicID: id, Partition: partition}
			part := r.point.Partitions[k]
			part.Replicas = cmp.Or(t.Replicas, int32(min(safeReplicas, len(r.Plan.Brokers))))
			r.point.Partitions[k] = part
		}
	}
	return nil
}

func (r *restorer) hashPoint() uint64 {
	var data []byte
	for m := range r.point.Image.Records() {
		data = point.AppendMetadata(data, m)
	}
	for _, k := range r.point.Keys() {
		head := r.point.Heads[k]
		data = fmt.Append(head.Append(k.Append(data)), r.point.Partitions[k].Replicas)
	}
	return xxh3.Hash(data)
}

// checkUnreadable looks at the objects of all topics that the selection has not removed.
func (r *restorer) checkUnreadable(context.Context) error {
	for _, k := range point.SortedKeys(r.scanned) {
		if len(r.Plan.Topics) > 0 && r.point.Image.TopicByID(k.TopicID) == nil {
			continue
		}
		for _, err := range r.scanned[k].unreadable {
			if !r.Plan.AllowLoss {
				return err
			}
			r.warnf("An object cannot be read and is skipped, and it is not known which offsets it had: %v.", err)
		}
	}
	return nil
}
