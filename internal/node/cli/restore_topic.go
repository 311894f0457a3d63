package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/backup/point"
	"ottla/internal/backup/restore"
	"ottla/internal/cli"
	"ottla/internal/client"
	"ottla/internal/client/display"
	"ottla/internal/config"
	"ottla/internal/former"
	"ottla/internal/metadata"
	"ottla/internal/objstore"
	"ottla/internal/runas"
	"ottla/internal/tier"
	"ottla/internal/tier/extent"
	"ottla/internal/txn"
	"ottla/internal/xsync"
)

// restoredTopic is the result of restoreTopic.
type restoredTopic struct {
	Topic      string    `json:"topic"`
	Point      string    `json:"point"`
	Time       time.Time `json:"time"`
	Partitions int       `json:"partitions"`
	Replicas   int       `json:"replication_factor"`
	Bytes      int64     `json:"bytes"`
	DryRun     bool      `json:"dry_run"`
	// SetAside is the source in place of Point and Time.
	SetAside string          `json:"set_aside"`
	Stale    []restore.Stale `json:"stale_partitions"`
	Warnings []string        `json:"warnings"`
	// Paused is set for a delay topic.
	Paused bool `json:"delays_paused,omitempty"`
}

// topicRestore creates a topic that the cluster fills, and watches it.
type topicRestore struct {
	*restoreFlags
	app    *cli.App
	client *kgo.Client
	admin  *kadm.Client
	name   string
	live   kadm.Metadata
	// keys are the partitions in point. from and oldConfigs are configs of the new topic.
	point      *point.Point
	keys       []extent.Key
	from       string
	oldConfigs map[string]string
}

const restorePoll = 250 * time.Millisecond

func (f *restoreFlags) restoreTopic(ctx context.Context, app *cli.App, bucket objstore.Store, cl *kgo.Client) (err error) {
	t := &topicRestore{restoreFlags: f, app: app, client: cl, admin: kadm.NewClient(cl), name: cmp.Or(f.as, f.topic)}
	if t.live, err = t.admin.Metadata(ctx); err != nil {
		return err
	}
	if err := t.findSource(ctx, bucket); err != nil {
		return err
	}
	r := t.result()
	if !t.live.Topics.Has(t.name) {
		err = t.create(ctx, &r)
	}
	if err == nil && !f.dryRun {
		app.Notef("The cluster is restoring %s, about %s. The restore continues without this command. To cancel it, delete the topic.", t.name, display.Size(r.Bytes))
		err = t.await(ctx)
	}
	if err != nil {
		return err
	}
	return app.Print(r, r.write)
}

// findSource also checks that the objects exist.
func (t *topicRestore) findSource(ctx context.Context, bucket objstore.Store) error {
	c, err := t.findCluster(ctx, bucket)
	if err != nil {
		return err
	}
	remedy := "put it back"
	if t.aside != "" {
		err = t.findAside(ctx, c)
	} else {
		err = restore.NameReadable(ctx, c.root, c.names, t.findTopic(ctx, c))
		remedy += ", or give --at and a point that 'ottla bucket verify' finds whole, or restore a new cluster with --only " + t.topic + " --allow-loss"
	}
	if err == nil && (t.dryRun || !t.live.Topics.Has(t.name)) {
		err = restore.CheckListed(ctx, c.root, t.point)
	}
	if extent.IsDamage(err) {
		return fmt.Errorf("%w; %s", err, remedy)
	}
	return err
}

// findTopic reads the point as the cluster will: with the transaction log.
func (t *topicRestore) findTopic(ctx context.Context, c storedCluster) (err error) {
	name, err := t.findPoint(ctx, c)
	if err != nil {
		return err
	}
	if t.point, err = point.Read(ctx, c.root, c.names, name, t.topic, txn.Topic); err != nil {
		return err
	}
	t.keys, t.from = t.point.KeysOf(t.topic), point.Topic{Point: name, Name: t.topic}.String()
	t.oldConfigs = runas.Configs(t.point.Image, metadata.ResourceTopic, t.topic)
	if t.at == "" && len(t.keys) > 0 {
		t.noteEarlierTopic(ctx, c)
	}
	return nil
}

// noteEarlierTopic is for this case: a topic is deleted by mistake, a producer creates it again, and the
// operator deletes the new topic to free the name. The last deleted topic is then the wrong one.
func (t *topicRestore) noteEarlierTopic(ctx context.Context, c storedCluster) {
	earlier := c.names[:slices.Index(c.names, t.point.Name)+1]
	switch name, found, err := point.LastBefore(ctx, c.root, earlier, t.topic, t.keys[0].TopicID); {
	case err != nil:
		t.app.Notef("ottla: cannot tell whether an earlier topic also had the name %s: %v", t.topic, err)
	case found:
		t.app.Notef("ottla: this restores the topic %s that was deleted last. An earlier topic had the same name: to restore that topic, add --at %s",
			t.topic, pointTime(name.Time))
	}
}

func (t *topicRestore) findCluster(ctx context.Context, bucket objstore.Store) (c storedCluster, _ error) {
	wanted := t.live.Cluster
	if catalog, visible := t.live.Topics[metadata.TierTopic]; visible {
		wanted = strings.TrimSuffix(tier.Root(wanted, catalog.ID), "/")
	}
	clusters, err := findClusters(ctx, bucket, wanted)
	if err != nil {
		return c, err
	}
	if len(clusters) != 1 {
		return c, fmt.Errorf("several clusters in the bucket have the id %s: you need the right to describe the topic %s", wanted, metadata.TierTopic)
	}
	return clusters[0], nil
}

func (t *topicRestore) findPoint(ctx context.Context, c storedCluster) (name point.Name, _ error) {
	if len(c.names) == 0 {
		return name, fmt.Errorf("--topic needs restore points (ottla.backup.enable=true), and this cluster has none. It deletes the objects of a deleted topic "+
			"within minutes. What is left of a tiered topic can go into a new cluster: ottla restore URL --only %s --data FOLDER", t.topic)
	}
	if t.live.Topics.Has(t.name) {
		return t.pointInUse(ctx)
	}
	names, err := c.until(t.atMs)
	if err != nil {
		return name, err
	}
	var except metadata.UUID
	if t.at == "" {
		except = t.live.Topics[t.topic].ID // a client may have created the deleted topic again
	}
	name, found, err := point.LastWith(ctx, c.root, names, t.topic, except)
	switch {
	case found || err != nil:
		return name, err
	case except != metadata.UUID{}:
		return name, fmt.Errorf("no restore point has a deleted topic %s. To restore a copy of the existing topic, give --at", t.topic)
	}
	return name, fmt.Errorf("no point from %s to %s has a topic %s", pointTime(names[0].Time), pointTime(names[len(names)-1].Time), t.topic)
}

// pointInUse returns the point of a restore that is under way.
func (t *topicRestore) pointInUse(ctx context.Context) (point.Name, error) {
	configs, err := t.describe(ctx)
	if err != nil {
		return point.Name{}, err
	}
	from, err := point.ParseTopic(configs[config.RestoreFrom])
	if err != nil || from.Name != t.topic || strings.HasSuffix(configs[config.RestoreFrom], point.WithErased) != t.erased {
		return point.Name{}, t.errExists()
	}
	return from.Point, nil
}

// source returns the value of config.RestoreFrom.
func (t *topicRestore) source() string {
	if t.erased {
		return t.from + point.WithErased
	}
	return t.from
}

func (t *topicRestore) errExists() error {
	return fmt.Errorf("topic %s exists, and a restore overwrites nothing: give another name with --as", t.name)
}

func (t *topicRestore) result() restoredTopic {
	r := restoredTopic{Topic: t.name, SetAside: t.aside, DryRun: t.dryRun}
	if t.aside == "" {
		r.Point, r.Time = t.point.Name.String(), t.point.Name.UTC()
	}
	r.Stale, r.Warnings = restore.StaleOf(t.point)
	_, r.Paused = t.oldConfigs[config.DelayTarget]
	for _, k := range t.keys {
		head, tail := t.point.Size(k)
		r.Partitions, r.Bytes, r.Replicas = r.Partitions+1, r.Bytes+head+tail, max(r.Replicas, int(t.point.Partitions[k].Replicas))
	}
	return r
}

func (t *topicRestore) formerTopics() former.Topics {
	source := former.Topic{Name: t.topic}
	for _, k := range t.keys {
		source.ID, source.Ends = metadata.FormatUUID(k.TopicID), append(source.Ends, t.point.Partitions[k].End)
	}
	return former.OfCopy(source, former.Parse(t.oldConfigs[config.FormerTopics]))
}

func (t *topicRestore) create(ctx context.Context, r *restoredTopic) error {
	configs := map[string]*string{}
	for name, value := range t.oldConfigs {
		configs[name] = &value
	}
	for _, setting := range t.configs {
		name, value, ok := strings.Cut(setting, "=")
		if configs[name] = &value; !ok {
			return cli.Usagef("--topic-config %q is not name=value", setting)
		}
	}
	configs[config.RestoreFrom] = new(t.source())
	delete(configs, config.DelayPaused) // the controller sets it
	delete(configs, config.MirrorName)
	delete(configs, config.MirrorState)
	delete(configs, config.FormerTopics)
	if t.aside == "" { // what was set aside has other records than its topic
		configs[config.FormerTopics] = new(t.formerTopics().String())
	}
	if names, told := t.point.Image.SourceDefaultsOfCopy(t.topic); told && t.aside == "" {
		configs[config.SourceDefaults] = new(strings.Join(names, ","))
	}
	accepted, err := t.validate(ctx, r, configs)
	if err != nil {
		return err
	}
	own := map[string]string{}
	for name, value := range configs {
		own[name] = *value
	}
	t.app.Warn(t.warnings(ctx, *r, own, accepted))
	if !t.dryRun {
		_, err = t.createdTopic(t.admin.CreateTopics(ctx, int32(r.Partitions), int16(r.Replicas), configs, t.name))
	}
	return err
}

// validate lowers the replication factor only if the cluster has too few brokers, stopped ones included.
func (t *topicRestore) validate(ctx context.Context, r *restoredTopic, configs map[string]*string) (map[string]string, error) {
	for {
		accepted, err := t.createdTopic(t.admin.ValidateCreateTopics(ctx, int32(r.Partitions), int16(r.Replicas), configs, t.name))
		if r.Replicas <= 1 || !errors.Is(err, kerr.InvalidReplicationFactor) {
			return accepted, err
		}
		r.Replicas--
	}
}

// createdTopic returns the configs of the new topic, or why it is refused.
func (t *topicRestore) createdTopic(results kadm.CreateTopicResponses, err error) (map[string]string, error) {
	got := results[t.name]
	if got.Err != nil {
		return nil, fmt.Errorf("create topic %s: %w %s", t.name, got.Err, got.ErrMessage)
	}
	configs := map[string]string{}
	for name, c := range got.Configs {
		configs[name] = c.MaybeValue()
	}
	return configs, err
}

func (t *topicRestore) describe(ctx context.Context) (map[string]string, error) {
	resources, err := t.admin.DescribeTopicConfigs(ctx, t.name)
	if err != nil {
		return nil, err
	}
	resource, err := resources.On(t.name, nil)
	configs := map[string]string{}
	for _, c := range resource.Configs {
		configs[c.Key] = c.MaybeValue()
	}
	return configs, cmp.Or(err, resource.Err)
}

// await returns when the topic is open to clients, or the cluster reports a problem.
func (t *topicRestore) await(ctx context.Context) error {
	const maxErrors = 40 // a broker may not know the topic yet, or restart
	defer showProgress(t.app, func() string { return t.progress(ctx) })()
	for errs := 0; ; {
		switch configs, err := t.describe(ctx); {
		case err != nil:
			errs++
			if errs == maxErrors {
				return fmt.Errorf("the state of topic %s is unknown: %w", t.name, err)
			}
		case configs[config.RestoreProblem] != "":
			return fmt.Errorf("%s. The cluster tries again until topic %s is restored or deleted", configs[config.RestoreProblem], t.name)
		case configs[config.RestoreFrom] == "":
			return nil
		default:
			errs = 0
		}
		if !xsync.Sleep(ctx, restorePoll) {
			return ctx.Err()
		}
	}
}

// progress asks for the log ends as a tool, because consumers get no answer yet.
func (t *topicRestore) progress(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, progressInterval)
	defer cancel()
	req, ranges := kmsg.NewPtrListOffsetsRequest(), map[int32]point.Range{}
	req.ReplicaID, req.Topics = -2, []kmsg.ListOffsetsRequestTopic{{Topic: t.name}}
	var done, total int64
	for i, k := range t.keys {
		p, r := kmsg.NewListOffsetsRequestTopicPartition(), t.point.Partitions[k].Range
		p.Partition, p.Timestamp = int32(i), -1
		req.Topics[0].Partitions, ranges[p.Partition], total = append(req.Topics[0].Partitions, p), r, total+r.End-r.Start
	}
	resp, err := req.RequestWith(ctx, t.client)
	if err != nil {
		return "waiting for the leaders"
	}
	for _, topic := range resp.Topics {
		for _, p := range topic.Partitions {
			done += max(0, min(p.Offset, ranges[p.Partition].End)-ranges[p.Partition].Start)
		}
	}
	return fmt.Sprintf("%d of %s (%d%%)", done, client.CountOf(total, "offset"), 100*done/max(total, 1))
}

func (r restoredTopic) write(w io.Writer) {
	verb := "restored"
	if r.DryRun {
		verb = "would restore"
	}
	if r.SetAside != "" {
		fmt.Fprintf(w, "%s %s from %s: one partition, replication factor %d, %s\n", verb, r.Topic, r.SetAside, r.Replicas, display.Size(r.Bytes))
		fmt.Fprintln(w, "It has the old offsets, and keeps all records unless you gave --topic-config. What was set aside stays in the bucket.")
		return
	}
	fmt.Fprintf(w, "%s %s as of %s: partitions %d, replication factor %d, %s\n", verb, r.Topic, display.Time(&r.Time), r.Partitions, r.Replicas, display.Size(r.Bytes))
	fmt.Fprintln(w, "Groups have no offsets in this topic. The topic's retention also applies to the restored records.")
	if r.Paused {
		fmt.Fprintln(w, "It is a delay topic, and is paused. This command resumes it, and skips the records that were delivered since:")
		fmt.Fprintf(w, "  ottla delay start %s\n", r.Topic)
	}
	writeWeakened(w, "", r.Stale, r.Warnings)
}
