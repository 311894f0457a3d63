package mirror

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"ottla/internal/config"
	"ottla/internal/controller"
	"ottla/internal/metadata"
	"ottla/internal/mirror/link"
)

// promote begins the planned move, if nothing can be lost by it.
func (m *mirror) promote(ctx context.Context, v view, c *link.Command, r *link.Result) error {
	r.Topics, r.OutdatedGroups = chosen(v, c, readOnly...), map[string]string{}
	if len(c.Topics) > 0 || !v.Promoted || len(chosen(v, c, config.Held, config.Mirroring, config.Paused)) > 0 {
		var err error
		if v, err = m.planPromotion(ctx, v, c, r); err != nil {
			return err
		}
	}
	return m.stopTopics(ctx, v, c, r, config.Promoting, chosen(v, c, config.Mirroring))
}

// planPromotion finds the obstacles. Unless the command is a dry run, it first follows the configs and ACLs.
func (m *mirror) planPromotion(ctx context.Context, v view, c *link.Command, r *link.Result) (view, error) {
	src, err := m.connect(v)
	if err != nil {
		return v, err
	}
	sv, err := m.survey(ctx, v, src, true)
	if err != nil {
		return v, fmt.Errorf("%w. A promotion needs the source", err)
	}
	if !c.DryRun {
		if err := m.followTopics(ctx, v, src, sv); err != nil {
			return v, err
		}
		if err := m.followACLs(ctx, src); err != nil && !errors.Is(err, errACLs) { // checkACLs names those
			r.Obstacles = append(r.Obstacles, err.Error())
		}
		if v, err = m.load(); err != nil {
			return v, err
		}
	}
	r.Topics = chosen(v, c, readOnly...)
	topics := chosen(v, c, config.Mirroring)
	status := m.gather(ctx, v, topics, false)
	obstacles := map[string]string{}
	if len(topics) > 0 {
		if obstacles, err = checkEnds(ctx, v, src, topics, status); err != nil {
			return v, err
		}
	}
	delivering, err := checkDeliveries(ctx, src, sv, topics)
	if err != nil {
		return v, err
	}
	maps.Copy(obstacles, delivering)
	maps.Copy(obstacles, m.checkPause(ctx, v, src, sv, status, topics))
	maps.Copy(obstacles, topicObstacles(v, c, sv, status))
	r.Obstacles = append(r.Obstacles, link.Lines("topic", obstacles)...)
	r.Notices = slices.Concat(link.Lines("topic", m.otherConfigs(v, sv, topics)), link.Lines("topic", laterStarts(status, topics)), delayNotices(v, topics))
	r.Notices = append(r.Notices, returning(v, c, status, topics)...)
	m.checkACLs(ctx, v, src, nil, false, r)
	return v, m.planGroups(ctx, v, src, topics, c, r)
}

// topicObstacles are those besides the ends of the logs.
func topicObstacles(v view, c *link.Command, sv *survey, status *link.Status) map[string]string {
	obstacles := maps.Clone(sv.problems)
	for _, change := range sv.changes {
		if v.topic(change.Name) == nil && obstacles[change.Name] == "" {
			obstacles[change.Name] = "it is not copied yet"
		}
	}
	for _, name := range v.in(config.Held, config.Paused) {
		obstacles[name] = fmt.Sprintf("it is %s: see 'ottla mirror status %s'", v.phase(name), v.name)
	}
	for _, t := range status.Topics {
		switch problem, _ := t.Problem(); {
		case t.State != config.Mirroring:
		case problem != "":
			obstacles[t.Name] = problem
		case slices.ContainsFunc(t.Partitions, func(p link.Partition) bool { return p.Written }):
			obstacles[t.Name] = "records have arrived in the last seconds: stop its producers"
		}
	}
	maps.DeleteFunc(obstacles, func(name, _ string) bool { return len(c.Topics) > 0 && !slices.Contains(c.Topics, name) })
	return obstacles
}

// checkDeliveries returns an obstacle for each topic from or to which the source still delivers delayed
// records. It also looks at delay topics that are not copied, as far as the mirror may describe them.
func checkDeliveries(ctx context.Context, src *source, sv *survey, topics []string) (map[string]string, error) {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(sv.topics)), func(name string) bool { return sv.effective[name] != nil })
	all := &survey{problems: map[string]string{}}
	if err := all.describe(ctx, src, names); err != nil {
		return nil, err
	}
	maps.Copy(all.effective, sv.effective)
	obstacles := map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(all.effective)) {
		there := all.effective[name]
		target := there[config.DelayTarget]
		switch {
		case target == "" || there[config.DelayPaused] == "true" || there[config.MirrorName] != "":
		case slices.Contains(topics, name):
			obstacles[name] = "the source still delivers its delayed records: set " + config.DelayPaused + "=true for this topic in the source"
		case slices.Contains(topics, target):
			obstacles[target] = fmt.Sprintf("the source still delivers the delayed records of %s to it: set %s=true for that delay topic in the source", name, config.DelayPaused)
		}
	}
	return obstacles, nil
}

func delayNotices(v view, topics []string) []string {
	notices := map[string]string{}
	for _, name := range topics {
		if _, delays := v.img.Config(metadata.ResourceTopic, name, config.DelayTarget); delays {
			notices[name] = "it is paused after the promotion. Deliver its records with 'ottla delay start TOPIC --execute'"
		}
	}
	return link.Lines("topic", notices)
}

// failover promotes without the source, and says what may be missing.
func (m *mirror) failover(ctx context.Context, v view, c *link.Command, r *link.Result) error {
	r.Topics = chosen(v, c, readOnly...)
	topics := chosen(v, c, config.Held, config.Mirroring, config.Paused, config.Promoting)
	status := m.gather(ctx, v, topics, false)
	if seen := status.Sites(); seen != nil && seen.Contact == link.Answers && slices.ContainsFunc(status.Topics, hasNoProblem) {
		r.Notices = []string{"the source still answered " + link.Age(seen.AgeSeconds) + " ago. If its clients reach it too, a failover is needless, and leaves two writable sites"}
	}
	r.Notices = slices.Concat(r.Notices, link.Lines("topic", earlierStarts(v, status, topics)), returning(v, c, status, topics))
	if c.Consistent {
		r.Notices = slices.Concat(r.Notices, delayNotices(v, topics), deletedLines(v.deleted), v.differences.lines(), []string{flinkFailover})
		if err := m.openCut(ctx, v, c, r); err != nil {
			return err
		}
		return m.stopTopics(ctx, v, c, r, config.FailingOver, topics)
	}
	losses := map[string]string{}
	for _, name := range topics {
		if t := status.Topic(name); t != nil && t.State != config.Held && t.State != link.Promoted {
			losses[name] = lossOf(t)
		}
	}
	for _, name := range chosen(v, c, "") {
		losses[name] = "it was deleted here, and is not copied anew yet. Groups that have written it skip that output"
	}
	r.Notices = slices.Concat(r.Notices, link.Lines("topic", losses), delayNotices(v, topics))
	if status.Sync != nil {
		r.Notices = append(r.Notices, status.Sync.TopicProblems...)
	}
	if len(topics) > 0 {
		r.Notices = append(r.Notices, lastSeen(v, status.Sync)...)
	}
	if len(topics) > 0 && status.Sync != nil {
		r.Groups = status.Sync.Groups
	}
	return m.stopTopics(ctx, v, c, r, config.FailingOver, topics)
}

// hasNoProblem is for a mirrored topic, whose fetches notice an outage first.
func hasNoProblem(t link.Topic) bool {
	problem, _ := t.Problem()
	return t.State != link.Promoted && problem == ""
}

// returning names the records and topics that the source has deleted, and that clients find here again.
func returning(v view, c *link.Command, status *link.Status, topics []string) []string {
	texts := keptRecords(v, status, topics)
	if seen := status.Sites(); seen != nil && len(topics) > 0 {
		for name, why := range seen.Unpaired {
			chosen := slices.Contains(c.Topics, name) || len(c.Topics) == 0 && (v.SelectsTopic(name) || v.topic(name) != nil)
			if chosen && (why == link.OnlyHere || why == link.Different) {
				texts[name] = "the source does not have this topic, or has another of its name. If it was deleted there, its records return for the clients"
			}
		}
	}
	return link.Lines("topic", texts)
}

// lossOf says what a topic may lack.
func lossOf(t *link.Topic) string {
	open, leaderless := 0, false
	for _, p := range t.Partitions {
		open, leaderless = open+len(p.Open), leaderless || p.Leader < 0
	}
	parts := []string{"it may never have been complete here, so groups may have passed the inputs of the records that it lacks. " +
		"Set those groups back with 'ottla group reset-offsets', or they will not write that output again"}
	if current := currentMs(t); current > 0 {
		parts[0] = "records written to the source after " + time.UnixMilli(current).UTC().Format(time.RFC3339) + " may be missing"
	}
	if lag, _ := t.Lag(); lag > 0 {
		parts = append(parts, fmt.Sprintf("some offsets are missing (at least %d)", lag))
	}
	if open > 0 {
		parts = append(parts, fmt.Sprintf("open transactions are aborted (%d in all), and may be committed in other partitions", open))
	}
	if leaderless {
		parts = append(parts, "its promotion waits for a partition without a leader")
	}
	return strings.Join(parts, "; ")
}

// stopTopics is the last step of both commands. The coordinator does the rest.
func (m *mirror) stopTopics(ctx context.Context, v view, c *link.Command, r *link.Result, phase config.MirrorPhase, topics []string) error {
	expiry, pause := m.planRetention(v, topics, phase)
	r.Notices = slices.Concat(r.Notices, openTopics(v), expiry)
	if r.Partitions = v.count(r.Topics); c.DryRun || len(r.Obstacles) > 0 {
		return nil
	}
	change := controller.MirrorChange{PauseRetention: pause}
	if whole := v.Link; len(c.Topics) == 0 && !v.Promoted {
		if whole.Promoted, whole.Paused, whole.CutMs = true, false, 0; c.Consistent {
			whole.OpenedCutMs = v.CutMs
		}
		change.Notes = map[string]string{settingsNote: encode(whole)}
	}
	for _, name := range topics {
		change.Topics = append(change.Topics, v.entering(name, phase))
	}
	r.Done = true
	return m.changeAll(ctx, v, change)
}

// count returns the number of partitions that some topics have here.
func (v view) count(topics []string) (partitions int) {
	for _, name := range topics {
		if t := v.img.TopicByName(name); t != nil {
			partitions += t.NumPartitions()
		}
	}
	return partitions
}
