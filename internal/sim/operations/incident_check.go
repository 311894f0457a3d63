package operations

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"ottla/internal/config"
	"ottla/internal/mirror/advice"
)

// The checks of this file write and read records. They do not ask the mirror.

// inventory has the timestamps of committed records.
type inventory map[item]time.Time

// item names a record. A saved one counts for its original topic.
type item struct{ topic, label string }

func (v inventory) has(it item) bool { return !v[it].IsZero() }

func (v inventory) sorted() []item {
	return slices.SortedFunc(maps.Keys(v), func(a, b item) int { return cmp.Or(cmp.Compare(a.topic, b.topic), cmp.Compare(a.label, b.label)) })
}

// holdings is what a site has.
type holdings struct {
	topics      []string
	live, saved inventory
}

func (in *incident) readSite(s *site) (h holdings) {
	in.at(s, func() {
		eventually("", func() error {
			h = holdings{live: inventory{}, saved: inventory{}}
			listed, err := in.listTopics(admin)
			for _, t := range listed {
				name, into := originalOf(*t.Topic), h.saved
				if config.IsInternal(name) {
					continue
				}
				if !isSaved(*t.Topic) {
					h.topics, into = append(h.topics, name), h.live
				}
				r := &topicReader{client: s.client(admin), name: *t.Topic, onlyStable: true}
				err = cmp.Or(err, r.read(t))
				for _, got := range r.records {
					into[item{name, labelOf(got)}] = got.Timestamp
				}
			}
			return err
		})
	})
	return h
}

func (in *incident) readBothSites() inventory {
	all := inventory{}
	for _, s := range in.sites() {
		h := in.readSite(s)
		maps.Copy(all, h.live)
		maps.Copy(all, h.saved)
	}
	return all
}

// readExpired returns what only a following standby has. A mirror does not copy a shorter retention.
func (in *incident) readExpired() inventory {
	if !in.standby.follows() {
		return nil
	}
	expired, source := in.readSite(in.standby.site).live, in.readSite(in.site).live
	maps.DeleteFunc(expired, func(it item, _ time.Time) bool { return source.has(it) })
	return expired
}

// acceptLoss is for a topic that a plan has named. Its records that still have a copy stay owed.
func (in *incident) acceptLoss(topic string) {
	for _, s := range in.sites() {
		s.start() // the status may not have noticed an outage yet
	}
	left := in.readBothSites()
	maps.DeleteFunc(in.owed, func(it item, _ time.Time) bool { return it.topic == topic && !left.has(it) })
}

// checkStillWritable takes the topics that the client wrote just before a step.
func (in *incident) checkStillWritable(before []string, step advice.Step) {
	if len(before) == 0 {
		return
	}
	if now := in.offer(in.site, before...); len(now) == 0 || in.stayed && len(now) < len(before) {
		fail(misled, "", "the client wrote %q, and after the step %s its site takes only %q", before, step.Code, now)
	}
}

// checkRoles returns the one site that takes records.
func (in *incident) checkRoles() *site {
	open := slices.DeleteFunc(in.sites(), func(s *site) bool { return len(in.offer(s, ledger)) == 0 })
	if len(open) != 1 {
		fail(misled, ledger, "nothing is left to do, and %d sites take records", len(open))
	}
	names := in.readSite(open[0]).topics
	if both := in.offer(in.otherThan(open[0]), names...); len(both) > 0 {
		fail(misled, both[0], "nothing is left to do, and the standby takes records")
	}
	taken := in.offer(open[0], names...)
	for _, name := range in.topicNames() {
		isGone := func(name string) bool {
			return (in.deleted[name] || in.noStandby[name] != "") && !slices.Contains(names, name)
		}
		source := in.topics[name].source
		lacksSubject := source != "" && source != name && in.settings.config(name, validation) == "true" // a restored copy
		if !slices.Contains(taken, name) && !isGone(name) && !isGone(in.settings.target(name)) && !in.mayBeFull(name) && !lacksSubject {
			fail(refused, name, "nothing is left to do, and the writable site takes no record")
		}
	}
	return open[0]
}

// checkOwed also demands that the standby gets all that the writable site has. It may lack old records
// that the operator has trimmed there, if the status says so.
func (in *incident) checkOwed(writable *site) {
	here := in.readSite(writable)
	var there holdings
	within(in.mirrorPatience(), "", func() error {
		there = in.readSite(in.otherThan(writable))
		for _, it := range here.live.sorted() {
			trimmed := in.deleted[it.topic] && in.noStandby[it.topic] != "" && here.live[it].Before(in.began)
			if !there.live.has(it) && !trimmed && !in.mayGo(it, here.live[it]) {
				return fmt.Errorf("the standby does not get %s of %s", it.label, it.topic)
			}
		}
		return nil
	})
	for _, it := range in.owed.sorted() {
		leftBehind := in.noStandby[it.topic] != "" && !slices.Contains(here.topics, it.topic) // no mirror has ever copied the topic
		mayStayThere := in.deleted[it.topic] || in.expired.has(it) || leftBehind
		kept := here.live.has(it) || here.saved.has(it) || there.saved.has(it) || mayStayThere && there.live.has(it)
		if !kept && !in.mayGo(it, in.owed[it]) {
			fail(lost, it.topic, "%s is neither on the writable site nor saved, and no plan has said so", it.label)
		}
	}
}

// mayGo reports whether a delivery, retention or compaction may remove a record.
func (in *incident) mayGo(it item, written time.Time) bool {
	m := in.messages[it.label]
	return slices.ContainsFunc(in.before, func(s settings) bool {
		if s.target(it.topic) != "" {
			return m == nil || !strings.HasPrefix(m.key, numberedKey)
		}
		return s.expired(it.topic, written) || s.compacted(it.topic) && m != nil && in.isReplaced(m)
	})
}

func (in *incident) isReplaced(m *message) bool {
	for _, other := range in.messages {
		if other.key == m.key && other.number > m.number {
			return true
		}
	}
	return m.tombstone
}
