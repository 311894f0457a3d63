package mirror

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"ottla/internal/config"
	"ottla/internal/health"
	"ottla/internal/metadata"
	"ottla/internal/mirror/advice"
	"ottla/internal/mirror/link"
	"ottla/internal/recordschema"
	"ottla/internal/service"
)

const (
	// statusTimeout keeps a silent leader from holding up the others.
	statusTimeout = 2 * time.Second
	// lagAfter is the lag that is a warning without a known cause.
	lagAfter = time.Minute
)

// Describe returns what this broker knows of the mirrors, by name.
func (s *Service) Describe() []link.Status {
	all := []link.Status{}
	for _, m := range s.all() {
		if v, err := m.load(); err == nil {
			all = append(all, m.describe(v))
		} else if v.name != "" {
			all = append(all, link.Status{Name: m.name, Sync: &link.Sync{Broker: s.host.NodeID, Problems: []string{err.Error()}}})
		}
	}
	return all
}

// Copied returns the bytes that this broker has appended for a mirror, and the messages of old formats that it has converted.
func (s *Service) Copied(name string) (bytes, converted int64) {
	if m := s.mirror(name); m != nil {
		return m.copied.Load(), m.converted.Load()
	}
	return 0, 0
}

func (m *mirror) describe(v view) link.Status {
	status := link.Status{Name: m.name, Link: v.Link, Version: v.version}
	for _, name := range v.names {
		t := link.Topic{Name: name, State: v.phase(name), ID: v.notes[name].ID, SourceID: v.notes[name].SourceID, Cuts: v.notes[name].Cuts}
		t.Promotion, t.Own = v.notes[name].Promotion, v.notes[name].Own != nil
		t.FailedOver, t.Undoing, t.Compacted = v.notes[name].Partial, v.notes[name].Undone != nil, v.compacts(name)
		if here := v.topic(name); here != nil {
			t.ID, t.Count = metadata.FormatUUID(here.ID), int32(here.NumPartitions())
		}
		if t.State != "" {
			status.Topics = append(status.Topics, t)
		}
	}
	for _, p := range m.partitions(v) {
		t := status.Topic(p.tp.Topic)
		t.Partitions = append(t.Partitions, p.describe(v))
	}
	if v.coordinator() == m.host.NodeID {
		m.mu.Lock()
		known, seen := m.synced, m.watched
		m.cut.describe(&known.Sync, m.host.Now())
		m.mu.Unlock()
		seen.describe(v, &known.Sync, m.host.Elapsed())
		if known.Broker, known.Watches = m.host.NodeID, true; known.undone != "" && len(v.in(config.Mirroring)) > 0 {
			known.Notices = append(slices.Clip(known.Notices), "the last promotion was taken back: "+known.undone)
		}
		known.Kept, known.StandbyACLs = v.differences.kept(), v.standbyACLs
		known.MissingUsers = v.differences.Users.Missing
		known.Notices = slices.Concat(m.authorizerNotice(v), openTopics(v), known.Notices)
		status.Sync = &known.Sync
	}
	return status
}

// statusRequest asks a broker for its part in a mirror. With Fence it first writes the markers of a promotion.
type statusRequest struct {
	Mirror string
	Fence  bool
}

func (s *Service) serveStatus(_ context.Context, request *service.JSON[statusRequest]) (recordschema.Value, error) {
	m := s.mirror(request.Value.Mirror)
	if m == nil {
		return nil, errNoMirror
	}
	v, err := m.load()
	if err != nil {
		return nil, err
	}
	for _, p := range m.partitions(v) {
		if request.Value.Fence && v.phase(p.tp.Topic) == config.Ending {
			if err := p.fence(v); err != nil {
				s.host.Log.Debug("the markers of a promotion are written later", "topic", p.tp.Topic, "partition", p.tp.Partition, "error", err)
			}
		}
	}
	return &service.JSON[link.Status]{Value: m.describe(v)}, nil
}

// gather asks the coordinator and the leaders of topics. The result may be newer than the view:
// a topic may be missing, or be promoted and have no partitions.
func (m *mirror) gather(ctx context.Context, v view, topics []string, fence bool) *link.Status {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	asked := map[int32]bool{v.coordinator(): true}
	for _, name := range topics {
		for p := range v.topic(name).Partitions() {
			asked[p.Leader] = true
		}
	}
	delete(asked, metadata.NoLeader)
	if !fence { // this broker's part is added below, which saves encoding it
		delete(asked, m.host.NodeID)
	}
	parts := make([]link.Status, len(asked), len(asked)+1)
	var requests sync.WaitGroup
	for i, broker := range slices.Sorted(maps.Keys(asked)) {
		requests.Go(func() {
			answer, request := new(service.JSON[link.Status]), &service.JSON[statusRequest]{Value: statusRequest{m.name, fence}}
			if m.host.CallBroker(ctx, broker, service.Call{Kind: kindStatus, Request: request, Response: answer}) == nil {
				parts[i] = answer.Value
			}
		})
	}
	requests.Wait()
	parts = slices.DeleteFunc(parts, func(s link.Status) bool { return s.Name != m.name })
	if !asked[m.host.NodeID] || len(parts) < len(asked) {
		parts = append(parts, m.describe(v))
	}
	return &link.Merge(parts)[0]
}

// currentMs is when all partitions had all that the source had, or 0.
func currentMs(t *link.Topic) (ms int64) {
	for i, p := range t.Partitions {
		if i == 0 || p.CurrentMs < ms {
			ms = p.CurrentMs
		}
	}
	return ms
}

// Warnings names what keeps this broker's part of the mirrors from being current.
func (s *Service) Warnings() (warnings []health.Finding) {
	for _, status := range s.Describe() {
		m := s.mirror(status.Name)
		if m == nil {
			continue
		}
		m.mu.Lock()
		step, cutFails, failingSince := m.watched.step, m.cut.problem != "", m.synced.failingSince
		m.mu.Unlock()
		w := warner{node: s.host.NodeID, remedy: remedyOf(status.Name, step)}
		for i := range status.Topics {
			w.addTopic(&status, &status.Topics[i])
		}
		if status.Sync != nil {
			w.addSync(&status, s.host.Elapsed()-failingSince >= patience || cutFails)
			w.addCut(&status, cutFails)
		}
		warnings = append(warnings, w.findings...)
	}
	return warnings
}

// remedyOf leaves the command to the status, which knows the operator's addresses. Only the coordinator has a step.
func remedyOf(mirror string, step advice.Step) string {
	remedy := fmt.Sprintf("see 'ottla mirror status %s'", mirror)
	if step.Code == "" || step.Code == advice.None {
		return remedy
	}
	return remedy + ", whose next step is: " + step.Do
}

// warner collects the topics of each code, for one mirror.
type warner struct {
	node     int32
	remedy   string
	findings []health.Finding
}

func (w *warner) add(code health.Code, message, detail string, topics ...string) {
	if i := slices.IndexFunc(w.findings, func(f health.Finding) bool { return f.Code == code }); i >= 0 {
		w.findings[i].Topics = append(w.findings[i].Topics, topics...)
	} else {
		w.findings = append(w.findings, health.Finding{Code: code, Node: new(w.node), Message: message, Topics: topics, Detail: detail, Remedy: w.remedy})
	}
}

func (w *warner) addTopic(s *link.Status, t *link.Topic) {
	_, seconds := t.Lag()
	switch problem, blocked := t.Problem(); {
	case blocked:
		w.add(health.MirrorBlocked, fmt.Sprintf("broker %d does not copy partitions of the mirror %s", w.node, s.Name),
			t.Name+", "+problem, t.Name)
	case t.State == config.Mirroring && seconds >= lagAfter.Seconds():
		w.add(health.MirrorBehind, fmt.Sprintf("broker %d is behind the source of the mirror %s", w.node, s.Name),
			fmt.Sprintf("%s by %.0f s", t.Name, seconds), t.Name)
	}
	switch {
	case s.Sync == nil || t.State == link.Promoted:
	case t.State != config.Mirroring:
		w.add(health.MirrorTopicsStopped, fmt.Sprintf("the mirror %s has topics that are neither copied nor writable", s.Name),
			fmt.Sprintf("%s is %s", t.Name, t.State), t.Name)
	case s.Promoted:
		w.add(health.MirrorPromotionIncomplete, fmt.Sprintf("the promotion of the mirror %s has left topics out", s.Name), "", t.Name)
	}
}

// addCut leaves out the old cut with which a coordinator begins, unless the next one fails.
func (w *warner) addCut(s *link.Status, fails bool) {
	if s.Sync.CutAgeSeconds > lagAfter.Seconds() && !s.Promoted && (fails || s.Paused) {
		w.add(health.MirrorCutOld, fmt.Sprintf("the newest consistent cut of the mirror %s is %s", s.Name, s.Sync.CutText()), s.Sync.CutHeldBy)
	}
}

func (w *warner) addSync(s *link.Status, lasting bool) {
	if s.Paused {
		w.add(health.MirrorPaused, fmt.Sprintf("the mirror %s is paused", s.Name), "")
	}
	if len(s.Sync.Problems) > 0 && lasting {
		w.add(health.MirrorSyncFailing, fmt.Sprintf("the mirror %s does not follow all topics, groups or ACLs", s.Name), s.Sync.Problems[0])
	}
	if s.BothWritable() {
		w.add(health.MirrorBothWritable, fmt.Sprintf("both sites of the mirror %s are writable, and neither has a standby", s.Name), "")
	}
	if late := s.Sync.Late; len(late) > 0 {
		w.add(health.MirrorSourceWritten, fmt.Sprintf("the source of the mirror %s has records that promoted topics lack", s.Name),
			s.Sync.LateLines()[0], slices.Sorted(maps.Keys(late))...)
	}
}
