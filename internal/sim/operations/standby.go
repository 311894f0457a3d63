package operations

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"ottla/internal/acl"
	"ottla/internal/client/sites"
	"ottla/internal/config"
	"ottla/internal/mirror/link"
)

// standby is the site on which the application does not run. The two sites take turns at that.
type standby struct {
	*site
	standbySettings
	// consistent is set if the mirror keeps consistent cuts.
	consistent bool
	// paused has the flags of each pause of the mirror.
	paused []string
	// outdated has the topics in which the operator has deleted records. No mirror copies that.
	outdated map[string]bool
	// mayStop is set when days have passed: the source may have removed what the mirror lacks.
	mayStop bool

	// left is the model as the application has left it here. It is nil while this site follows the other.
	left *model
	// unmirrored has, by topic, the records that a failover has left behind. It is nil after a promotion.
	unmirrored map[string][]record
}

const mirrorName = "standby"

func (w *world) sites() []*site {
	if w.standby == nil {
		return []*site{w.site}
	}
	return []*site{w.site, w.standby.site}
}

func (w *world) setUpStandby(seed uint64) {
	other := newSite("other", w.site.network, rand.New(rand.NewPCG(seed, 3)), w.journal)
	w.standby = &standby{site: other, consistent: seed%3 != 0, outdated: map[string]bool{}}
	other.start()
	w.at(other, func() { w.standby.standbySettings = newStandbySettings(w.readSettings(), settings{}) })
	flags := "--topic * --acls --quotas"
	if w.standby.consistent {
		flags += " --consistent"
	}
	w.mirror("create", flags+" --from "+w.site.bootstrap())
	w.followSettings()
}

// at lets commands and reads go to a site.
func (w *world) at(s *site, do func()) {
	defer func(before *site) { w.site = before }(w.site)
	w.site = s
	do()
}

// mirror runs a command of mirrors on the standby. It must succeed.
func (w *world) mirror(command, flags string) (out output) {
	profile := append(w.standby.profile(), sourceLogin(flags)...)
	line := strings.TrimSpace(fmt.Sprintf("mirror %s %s %s", command, mirrorName, flags))
	w.at(w.standby.site, func() { out = w.execute(line, profile) })
	if out.code != 0 {
		var result struct{ Obstacles []string }
		out.decode(&result)
		fail(refused, "", "a command of the mirror fails: %s %q", strings.TrimSpace(out.stderr), result.Obstacles)
	}
	return out
}

func (b *standby) follows() bool { return b.left == nil }

func (b *standby) needsCare() bool { return b.mayStop || len(b.outdated) > 0 }

// catchUp mends the link, and waits until the standby has all of the present model, which it returns.
func (w *world) catchUp() *model {
	b := w.standby
	w.mendLink()
	w.liftQuotas()
	for _, name := range slices.Sorted(maps.Keys(b.outdated)) {
		w.copyAnew(name)
	}
	if b.changed {
		time.Sleep(settingsInterval)
	}
	w.compareTopics()
	present, since := w.model.clone(), time.Now()
	cl := b.connect(admin, sites.MirrorOptions()...)
	defer cl.Close()
	within(w.mirrorPatience(), "", func() error {
		status, err := sites.DescribeMirror(context.Background(), cl, mirrorName)
		if err != nil {
			return err
		}
		for _, t := range status.Topics {
			if _, blocked := t.Problem(); blocked && b.mayStop {
				w.copyAnew(t.Name)
				since = time.Now()
			}
		}
		return w.checkStatus(status, since)
	})
	b.mayStop, b.changed = false, false
	w.compareStandby(present.clone())
	return present
}

// liftQuotas is for a storage quota that the standby has from when the application ran there. It stops the mirror too.
func (w *world) liftQuotas() {
	b := w.standby
	for _, name := range w.topicNames() {
		if b.settings.config(name, storageQuota) != "" {
			w.at(b.site, func() {
				eventually(name, func() error { // a reversal may be creating it again
					if out := w.try("topic config %s --delete %s", name, storageQuota); out.code != 0 {
						return errors.New(out.stderr)
					}
					return nil
				})
			})
			b.settings.set(ofTopic, name, storageQuota, "")
		}
	}
}

// checkStatus returns nil if the mirror says that it has all from before a time.
func (w *world) checkStatus(status *link.Status, since time.Time) error {
	switch {
	case status == nil || status.Sync == nil:
		return errors.New("the mirror has no status")
	case len(status.Problems()) > 0:
		return fmt.Errorf("the mirror has problems: %q", status.Problems())
	case slices.ContainsFunc(w.topicNames(), func(name string) bool { return status.Topic(name) == nil }):
		return errors.New("the mirror lacks a topic")
	case status.Sync.GroupsAt == nil || status.Sync.GroupsAt.Before(since):
		return fmt.Errorf("the mirror's groups are those of %v: %q", status.Sync.GroupsAt, status.Sync.Notices)
	case w.standby.consistent && (status.Sync.CutAt == nil || status.Sync.CutAt.Before(since)):
		return fmt.Errorf("the mirror's cut is that of %v: %q", status.Sync.CutAt, status.Sync.Notices)
	}
	return nil
}

// copyAnew deletes a topic of the standby, as the manual says. The application loses nothing by that.
func (w *world) copyAnew(name string) {
	b, before := w.standby, w.plan
	w.at(b.site, func() { w.try("topic delete %s", name) }) // it may not be there yet
	w.plan = before
	delete(b.outdated, name)
	if !slices.Contains(b.ownTopics, name) || w.settings.target(name) != "" {
		b.copyTopic(name, w.settings)
	}
	if quota := b.asLeft.config(name, storageQuota); quota != "" { // it returns with the topic, also if it was lifted
		b.settings.set(ofTopic, name, storageQuota, quota)
		w.liftQuotas()
	}
}

// compareStandby fails unless the standby's topics read as the model says. It changes that model.
func (w *world) compareStandby(m *model) {
	there := *w
	there.site, there.model = w.standby.site, m
	for _, t := range m.topics {
		m.settings.set(ofTopic, t.name, retentionMs, w.standby.settings.config(t.name, retentionMs))
		t.recallTombstones()
	}
	there.compareTopics()
}

// recallTombstones is for a copy of the topic: there too, none may go before the values that it deletes.
func (t *topic) recallTombstones() {
	for at, r := range t.records {
		if r.tombstone && !r.isLetter() {
			r.removed = false
			t.records[at] = r
		}
	}
}

// changeSites moves the application to the standby, whose topics are writable now.
// It returns the delay topics that were running. The caller pauses them in the model.
func (w *world) changeSites() (running []string) {
	b := w.standby
	b.left, b.unmirrored, b.paused = w.model.clone(), nil, nil
	w.site, b.site = b.site, w.site
	w.snapshots = nil
	w.takeSettings()
	for _, name := range w.topicNames() {
		t := w.topics[name]
		t.former = append(slices.Clone(t.former), t.id)
		if w.settings.target(name) != "" && !b.left.settings.paused(name) {
			running = append(running, name)
			w.settings.set(ofTopic, name, config.DelayPaused, "")
		}
		for at, r := range t.records {
			if r.removed && !t.handled[at] { // this site may still have it, and its groups may have passed it
				t.handled[at], t.repeatable = true, append(t.repeatable, at)
			}
		}
	}
	return running
}

// notePauses first admits what the delay topics have delivered before their pause.
func (w *world) notePauses(delayTopics []string) {
	w.compareTopics()
	for _, name := range delayTopics {
		w.settings.set(ofTopic, name, config.DelayPaused, "true")
	}
}

// isSaved reports whether a topic has records that were cut off.
func isSaved(topic string) bool { return link.IsSaved(topic) }

// originalOf returns the topic whose records a saved topic has. Other names stay as they are.
func originalOf(topic string) string {
	name, _ := acl.SavedFrom(topic)
	return name
}
