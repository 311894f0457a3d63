package mirror

// This file stores consistent cuts, and keeps the logs able to go back to them.

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"ottla/internal/config"
	"ottla/internal/controller"
	"ottla/internal/metadata"
	"ottla/internal/mirror/link"
	"ottla/internal/protocol"
	"ottla/internal/record"
	"ottla/internal/recordschema"
	"ottla/internal/replica"
	"ottla/internal/service"
	"ottla/internal/xsync"
)

// floorInterval is the least time between two changes of the floors, which are metadata.
const floorInterval = time.Minute

// floors are offsets from which no replica compacts a log or gives it to the bucket. So a failover can
// cut the logs at each cut from AtMs on.
type floors struct {
	AtMs int64 `json:"at_ms"`
	// Topics are by their ids. A partition without an entry has the floor 0.
	Topics map[string][]int64 `json:"topics"`
}

var errNoCut = errors.New("no consistent cut has arrived")

func (m *mirror) writeCut(ctx context.Context, cut *link.ConsistentCut) error {
	m.host.CreateInternalTopic(ctx, config.MirrorTopic)
	if m.host.Image().TopicByName(config.MirrorTopic) == nil {
		return errors.New("the topic does not exist yet; the log says why")
	}
	var value bytes.Buffer
	w, _ := gzip.NewWriterLevel(&value, gzip.BestSpeed) // the level is valid
	if err := cmp.Or(json.NewEncoder(w).Encode(cut), w.Close()); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	request := &service.JSON[storedCut]{Value: storedCut{m.name, cut.AtMs, value.Bytes()}}
	return m.host.Call(ctx, service.Call{Topic: config.MirrorTopic, Kind: kindStoreCut, Request: request, Response: new(service.JSON[struct{}])})
}

// storedCut is a record of config.MirrorTopic.
type storedCut struct {
	Mirror string
	AtMs   int64
	Value  []byte
}

func (s *Service) serveStoreCut(ctx context.Context, request *service.JSON[storedCut]) (recordschema.Value, error) {
	p, err := s.host.Replicas.Partition(config.MirrorTopic, 0)
	if err != nil {
		return nil, err
	}
	b := record.NewBuilder(record.BuilderOptions{})
	b.Append(request.Value.AtMs, []byte(request.Value.Mirror), request.Value.Value)
	batch, err := b.Build()
	if err == nil {
		err = s.host.Append(ctx, service.Writer{Kind: service.Internal}, p, replica.NoEpoch, batch, requestTimeout)
	}
	return new(service.JSON[struct{}]), err
}

// cutQuery asks for the newest cut of a mirror within two times. A former coordinator may have written last.
type cutQuery struct {
	Mirror         string
	FromMs, UpToMs int64
}

// serveReadCut runs on the leader, because a follower may not know yet that the last cut is committed.
func (s *Service) serveReadCut(ctx context.Context, request *service.JSON[cutQuery]) (recordschema.Value, error) {
	p, err := s.host.Replicas.Partition(config.MirrorTopic, 0)
	if err != nil {
		return nil, err
	}
	end, err := p.ListOffset(replica.Latest, replica.ReadUncommitted, replica.NoEpoch)
	if err != nil {
		return nil, err
	}
	start, _ := p.Bounds()
	q, found := request.Value, storedCut{AtMs: request.Value.FromMs}
	all := service.Range{TopicID: p.TopicPartition().TopicID, From: start, Until: end.Offset, Isolation: replica.ReadUncommitted, MaxBytes: firstFetchBytes}
	for b, err := range s.host.Read(ctx, all) {
		if err != nil {
			return nil, err
		}
		for r, err := range b.Records(s.host.Codecs) {
			if err == nil && string(r.Key) == q.Mirror && r.Timestamp >= found.AtMs && r.Timestamp <= q.UpToMs {
				found.AtMs, found.Value = r.Timestamp, append(found.Value[:0], r.Value...)
			}
		}
	}
	return &service.JSON[storedCut]{Value: found}, nil
}

// readCut returns the one that a failover has chosen, or else the newest.
func (m *mirror) readCut(ctx context.Context, v view) (*link.ConsistentCut, error) {
	if v.floors == nil || v.img.TopicByName(config.MirrorTopic) == nil {
		return nil, errNoCut
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	query, answer := cutQuery{m.name, max(v.floors.AtMs, v.CutMs), cmp.Or(v.CutMs, math.MaxInt64)}, new(service.JSON[storedCut])
	call := service.Call{Topic: config.MirrorTopic, Kind: kindReadCut, Request: &service.JSON[cutQuery]{Value: query}, Response: answer}
	for err := m.host.Call(ctx, call); err != nil; err = m.host.Call(ctx, call) { // its leader may be new
		if !xsync.Sleep(ctx, firstRetry) {
			return nil, fmt.Errorf("the cuts in %s cannot be read: %w", config.MirrorTopic, err)
		}
	}
	value := answer.Value.Value
	if value == nil {
		return nil, errNoCut
	}
	cut := new(link.ConsistentCut)
	r, err := gzip.NewReader(bytes.NewReader(value))
	if err == nil {
		err = json.NewDecoder(r).Decode(cut)
	}
	if err != nil {
		return nil, fmt.Errorf("the newest cut in %s is damaged: %w", config.MirrorTopic, err)
	}
	return cut, nil
}

// raiseFloors must follow the writing of the cut.
func (m *mirror) raiseFloors(ctx context.Context, cut *link.ConsistentCut) error {
	v, err := m.load()
	if err != nil || v.Paused || v.floors != nil && cut.AtMs-v.floors.AtMs < floorInterval.Milliseconds() {
		return err
	}
	next := &floors{AtMs: cut.AtMs, Topics: map[string][]int64{}}
	for _, t := range cut.Topics {
		for _, c := range t.Cuts {
			next.Topics[t.ID] = append(next.Topics[t.ID], c.Stable())
		}
	}
	if v.floors != nil && encode(next.Topics) == encode(v.floors.Topics) {
		return nil
	}
	if err := m.storeFloors(ctx, v, next); err != nil && (v.floors == nil || !errors.Is(err, protocol.InvalidUpdateVersion)) {
		return err
	}
	return nil
}

// storeFloors deletes them for nil.
func (m *mirror) storeFloors(ctx context.Context, v view, f *floors) error {
	var text string
	if f != nil {
		text = encode(f)
	}
	return m.changeAll(ctx, v, controller.MirrorChange{Notes: map[string]string{floorsNote: text}})
}

// applyFloors passes them to this broker's replicas, also to followers. A mirror without cuts has none.
func (m *mirror) applyFloors(v view) {
	for _, name := range v.in(readOnly...) {
		t := v.topic(name)
		var offsets []int64
		if v.floors != nil {
			offsets = v.floors.Topics[metadata.FormatUUID(t.ID)]
		}
		for placed := range t.Partitions() {
			if !slices.Contains(placed.Replicas, m.host.NodeID) {
				continue
			}
			var floor int64
			switch {
			case !v.Consistent && v.floors == nil:
				floor = math.MaxInt64
			case int(placed.ID) < len(offsets):
				floor = offsets[placed.ID]
			}
			if p, err := m.host.Replicas.Partition(name, placed.ID); err == nil {
				p.SetFloor(floor)
			}
		}
	}
}
