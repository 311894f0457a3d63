// Package restore fills the empty folders of a new cluster from a restore point, and verifies
// the objects of a cluster. It needs no running node.
//
// Start reading at Node, then Plan. survey.go, loss.go and gaps.go go past faulty objects, and
// scan.go does without a point.
package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"ottla/internal/backup/point"
	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/objstore"
	"ottla/internal/raft"
	"ottla/internal/record"
	"ottla/internal/storage"
	"ottla/internal/tier/extent"
	"ottla/internal/vfs"
)

// Options are those of one node.
type Options struct {
	Plan Plan
	// Draft says that the plan is new. Node checks that its objects exist, and adds what it finds
	// in the bucket. The other nodes need Report.Plan.
	Draft bool
	// WithErased makes a new plan bring erased keys back.
	WithErased bool
	// Source is the root of the old cluster, which is only read. Target is the whole bucket of
	// the new one, if it has one.
	Source, Target objstore.Store
	// Config is the one with which the node will start.
	Config *config.Broker
	// DryRun only makes the Report.
	DryRun bool
	// Begin, if set, is called when the download begins. Done counts its bytes.
	Begin func(r *Report, done *atomic.Int64)

	FS  vfs.FS
	Now func() time.Time
	Log *slog.Logger
}

// Report describes the restore of a node.
type Report struct {
	// Point is empty without one. Time is then that of the restore.
	Point string    `json:"point"`
	Time  time.Time `json:"time"`
	// ClusterID, Brokers, Topics and Partitions are those of the new cluster.
	ClusterID  string  `json:"cluster_id"`
	Brokers    []int32 `json:"brokers"`
	Topics     int     `json:"topics"`
	Partitions int     `json:"partitions"`
	// Tiered topics need a bucket. Fewer have lost replicas, for lack of brokers.
	Tiered []string `json:"tiered_topics"`
	Fewer  []string `json:"topics_with_fewer_replicas"`
	// The node gets Replicas with about DiskBytes, and copies about BucketBytes within the bucket.
	NodeID      int32 `json:"node_id"`
	Replicas    int   `json:"replicas"`
	DiskBytes   int64 `json:"disk_bytes"`
	BucketBytes int64 `json:"bucket_bytes"`
	// Lost are the offsets that Plan.AllowLoss skips, on all nodes.
	Lost  []Loss  `json:"lost"`
	Stale []Stale `json:"stale_partitions"`
	// ErasedKeys counts the keys that are left out, because they were erased after the point.
	ErasedKeys int `json:"erased_keys"`
	// Compacted is set if other deletions of keys may be undone.
	Compacted bool `json:"-"`
	// Warnings say what the new cluster lacks, and which guarantees do not hold.
	Warnings []string `json:"warnings"`
	Plan     Plan     `json:"-"`
}

// restorer is the work on one node.
type restorer struct {
	Options
	point  *point.Point
	codecs *record.Codecs
	// records are the metadata of the new cluster, and img their result.
	records []metadata.Message
	img     *metadata.Image
	// own are the partitions of this node. Those in tiered keep their heads in the bucket.
	own    []extent.Key
	tiered map[extent.Key]extent.Head
	erased point.Erased
	// scanned is set if the point was made from the extents.
	scanned map[extent.Key]*scanned
	// gaps are the lost offsets, in order. fillers stand for them in the heads of tiered.
	gaps    map[extent.Key][]gap
	fillers map[string][]byte
	// undecided says that the point does not know how all open transactions end.
	undecided bool
	warnings  []string
	done      atomic.Int64
}

// workers is the number of concurrent downloads.
const workers = 4

// Node restores one node. After an error or a crash, a call with the same plan continues.
//
//  1. The folders are marked, so that no node starts on them, and get their ids.
//  2. The first node copies the objects of tiered topics to the root of the new cluster.
//  3. The node's replicas are downloaded. Ongoing transactions are decided to abort; the
//     coordinators write their markers, and those of prepared ones, when they start.
//  4. The metadata is written as the first snapshot of a new quorum.
//  5. The marks are removed.
func Node(ctx context.Context, o Options) (_ *Report, err error) {
	r := &restorer{Options: o, codecs: record.NewCodecs(), tiered: map[extent.Key]extent.Head{}, gaps: map[extent.Key][]gap{}, fillers: map[string][]byte{}}
	if err := cmp.Or(o.Plan.check(o.Config), r.checkFolders()); err != nil {
		return nil, err
	}
	for _, step := range []func(context.Context) error{r.readPoint, r.selectTopics, r.findErased, r.findTiered, r.checkUnreadable, r.survey, r.skipLost} {
		if err := step(ctx); err != nil {
			return nil, err
		}
	}
	r.doubtTransactions()
	if err := r.planCluster(); err != nil {
		return nil, fmt.Errorf("the metadata of the point: %w", err)
	}
	report := r.report()
	if len(report.Tiered) > 0 && o.Target == nil && o.Config.Bucket.URL == "" && (o.Config.BrokerRole || o.Config.NodeID == r.Plan.First) {
		return nil, fmt.Errorf("the topic %s is tiered, so the new cluster needs a bucket: give this node ottla.bucket.url", report.Tiered[0])
	}
	if o.DryRun {
		return report, nil
	}
	if err := r.markFolders(); err != nil {
		return nil, err
	}
	if o.Begin != nil {
		o.Begin(report, &r.done)
	}
	if err := r.fill(ctx); err != nil {
		return nil, err
	}
	return report, r.unmarkFolders()
}

// fill does steps 2 to 4, while it has the folders locked.
func (r *restorer) fill(ctx context.Context) (err error) {
	logs, err := r.openStorage(ctx)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, logs.Close(brokerEpoch)) }()
	if err := r.download(ctx, logs); err != nil {
		return err
	}
	return raft.WriteRestored(r.FS, r.Config.MetadataLogDir, r.Plan.voter(), r.Plan.Point.Time, slices.Values(r.records))
}

// download does steps 2 and 3. Some transfer breaks in any long restore, so it goes on while each
// attempt gets further.
func (r *restorer) download(ctx context.Context, logs *storage.Manager) (err error) {
	for reached := int64(-1); ; reached = r.done.Swap(0) {
		if err = r.copyObjects(ctx); err == nil {
			err = r.fillLogs(ctx, logs)
		}
		if err == nil || ctx.Err() != nil || extent.IsDamage(err) || errors.Is(err, storage.ErrStorage) || r.done.Load() <= reached {
			return err
		}
	}
}

func (r *restorer) warnf(format string, args ...any) {
	r.warnings = append(r.warnings, fmt.Sprintf(format, args...))
}

func (r *restorer) clusterID() string {
	return cmp.Or(r.Config.ClusterID, metadata.FormatUUID(r.Plan.id("cluster")))
}

func (r *restorer) report() *Report {
	rep := &Report{
		Point: r.Plan.Point.String(), Time: r.Plan.Point.UTC(), ClusterID: r.clusterID(), Brokers: r.Plan.Brokers,
		Topics: r.point.Image.NumTopics(), Partitions: len(r.point.Partitions), Tiered: []string{}, Fewer: []string{},
		NodeID: r.Config.NodeID, Replicas: len(r.own), Lost: r.losses(), Plan: r.Plan,
		ErasedKeys: r.erased.Count(), Compacted: r.hasCompacted(),
	}
	if r.Plan.Scanned != "" {
		rep.Point = ""
	}
	rep.Stale, rep.Warnings = StaleOf(r.point)
	rep.Warnings = append(rep.Warnings, r.warnings...)
	for t := range r.point.Image.Topics() {
		if r.isTiered(t.Name) {
			rep.Tiered = append(rep.Tiered, t.Name)
		}
		if r.shrinks(t) {
			rep.Fewer = append(rep.Fewer, t.Name)
		}
	}
	for _, k := range r.own {
		head, tail := r.point.Size(k)
		if _, stays := r.tiered[k]; stays {
			head = 0
		}
		rep.DiskBytes += head + tail
	}
	for _, head := range r.tiered {
		if bytes, _ := head.Size(); r.Config.NodeID == r.Plan.First {
			rep.BucketBytes += bytes
		}
	}
	return rep
}
