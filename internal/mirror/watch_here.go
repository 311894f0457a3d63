package mirror

import (
	"context"
	"fmt"
	"slices"

	"ottla/internal/metadata"
	"ottla/internal/mirror/link"
	"ottla/internal/protocol"
	"ottla/internal/recordschema"
	"ottla/internal/replica"
	"ottla/internal/service"
	"ottla/internal/xsync"
)

// use is a broker's part of link.Site.
type use struct {
	Own, Saved map[string]int64
	// Partitions counts the promoted partitions that the broker leads.
	Partitions int
	Consumers  []string
}

func (w *watcher) askHere(ctx context.Context, v view) link.Site {
	site := w.useHere(ctx, v)
	if site.Unknown == "" {
		offsets := map[string]int64{}
		for _, name := range v.names {
			offsets[name] = site.Own[name]
		}
		w.opened.observe(offsets, w.host.Elapsed())
	}
	site.Producers, site.Written = firstNames(w.opened.after(w.host.Elapsed()-producerQuiet)), site.OwnOffsets()
	return site
}

// useHere asks all brokers of this cluster.
func (m *mirror) useHere(ctx context.Context, v view) link.Site {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	type answer struct {
		broker int32
		use    service.JSON[use]
		err    error
	}
	var answers []*answer
	for b := range v.img.Brokers() {
		if !b.Fenced {
			answers = append(answers, &answer{broker: b.ID, err: context.DeadlineExceeded})
		}
	}
	_ = xsync.Each(ctx, max(len(answers), 1), answers, func(ctx context.Context, a *answer) error {
		a.err = m.host.CallBroker(ctx, a.broker, service.Call{Kind: kindUse, Request: &service.JSON[string]{Value: m.name}, Response: &a.use})
		return nil
	})
	site, missing := link.Site{Own: map[string]int64{}, Saved: map[string]int64{}}, v.count(v.in(link.Promoted))
	for _, a := range answers {
		if a.err != nil {
			site.Unknown = fmt.Sprintf("broker %d does not answer, is loading its groups, or runs Apache Kafka", a.broker)
		}
		addCounts(site.Own, a.use.Value.Own)
		addCounts(site.Saved, a.use.Value.Saved)
		site.Consumers, missing = firstNames(slices.Concat(site.Consumers, a.use.Value.Consumers)), missing-a.use.Value.Partitions
	}
	if missing != 0 && site.Unknown == "" {
		site.Unknown = "a promoted partition has no leader here"
	}
	return site
}

func addCounts(sums, counts map[string]int64) {
	for name, n := range counts {
		sums[name] += n
	}
}

func (s *Service) serveUse(ctx context.Context, request *service.JSON[string]) (recordschema.Value, error) {
	m := s.mirror(request.Value)
	if m == nil {
		return nil, errNoMirror
	}
	v, err := m.load()
	if err != nil {
		return nil, err
	}
	u := use{Own: map[string]int64{}, Saved: map[string]int64{}}
	for t := range v.img.Topics() {
		if v.notes[t.Name].promoted() || link.IsSaved(t.Name) {
			s.addUse(&u, t, v.notes[t.Name])
		}
	}
	listed := s.options.ListGroups(ctx, listActiveGroups())
	if listed.ErrorCode != 0 { // the groups that are still loading may have consumers
		return nil, protocol.Code(listed.ErrorCode)
	}
	u.Consumers = v.consumersAmong(listed.Groups)
	return &service.JSON[use]{Value: u}, nil
}

// addUse counts the partitions of a topic that this broker leads. n may be nil.
func (s *Service) addUse(u *use, t *metadata.Topic, n *note) {
	for placed := range t.Partitions() {
		p, err := s.host.Replicas.Partition(t.Name, placed.ID)
		if err != nil || p.Leads(replica.NoEpoch) != nil {
			continue
		}
		start, end := p.Bounds()
		if link.IsSaved(t.Name) {
			u.Saved[t.Name] += end - start
		}
		if !n.promoted() {
			continue
		}
		if n.ID == metadata.FormatUUID(t.ID) && int(placed.ID) < len(n.Cuts) {
			end -= n.Cuts[placed.ID].FirstOwn()
		}
		u.Partitions++
		if end > 0 {
			u.Own[t.Name] += end
		}
	}
}
