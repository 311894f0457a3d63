package plan

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"
)

// Bucket is the object store of a run.
type Bucket struct {
	// Tiered are the topics that are created with remote.storage.enable, or kinds of clients
	// that create such topics.
	Tiered []string
	// Latency is the usual time of a call.
	Latency time.Duration
	// LosesCatalog removes the catalog from all disks when the faults have ended.
	LosesCatalog bool `json:",omitempty"`
	// Disaster needs ottla.backup.enable.
	Disaster *Disaster `json:",omitempty"`
}

// Disaster ends a run: all disks are destroyed, and a new cluster is restored from the bucket.
type Disaster struct {
	// At is the time after the start of the faults at which the bucket is copied for it.
	At time.Duration
	// Roles has process.roles of each new node.
	Roles []string
}

// The faults of a bucket. Each concerns one node, or all.
const (
	BucketDown    Kind = "bucket-down"    // all calls fail
	BucketDenied  Kind = "bucket-denied"  // all calls of one kind fail, as with a missing right
	BucketBusy    Kind = "bucket-busy"    // half of the calls fail
	BucketSlow    Kind = "bucket-slow"    // a call takes up to 2 s
	BucketHang    Kind = "bucket-hang"    // some calls never end
	BucketLostAck Kind = "bucket-lost"    // a put or delete takes effect, and fails
	BucketLate    Kind = "bucket-late"    // it fails, and takes effect up to 20 s later
	BucketGarbled Kind = "bucket-garbled" // a body breaks off, is short, or has a flipped bit
	BucketStale   Kind = "bucket-stale"   // listings show the bucket as it was when the fault began
)

// BucketKinds lists the faults of a bucket.
var BucketKinds = []Kind{BucketDown, BucketDenied, BucketBusy, BucketSlow, BucketHang, BucketLostAck, BucketLate, BucketGarbled, BucketStale}

// The losses of a bucket. When they end, only the objects of tiered topics come back.
const (
	ObjectsLost Kind = "objects-lost" // a few objects
	BucketLost  Kind = "bucket-empty" // all objects
)

// LossKinds lists the losses of a bucket.
var LossKinds = []Kind{ObjectsLost, BucketLost}

// bucketKnobs are like knobs, but a plan with a bucket sets them all.
var bucketKnobs = [][]string{
	{"ottla.bucket.url", "file:///bucket"},
	{"ottla.bucket.extent.bytes", "500", "2000", "8000", "100000"},
	{"ottla.bucket.page.refs", "2", "2", "3", "16"},
	{"ottla.bucket.cache.bytes", "4000", "50000", "0"},
	{"ottla.bucket.sweep.interval.ms", "3000", "10000"},
	{"ottla.backup.interval.ms", "300", "1000", "2000"},
	{"ottla.backup.retention.ms", "1000", "15000"},
	{"remote.log.manager.task.interval.ms", "200", "500", "1000"},
	{"remote.log.manager.task.retry.backoff.max.ms", "2000"},
	{"remote.log.manager.copier.thread.pool.size", "2", "10"},
	{"remote.log.reader.threads", "2", "10"},
	{"follower.fetch.last.tiered.offset.enable", "false", "true"},
	{"log.local.retention.ms", "500", "2500"},
	{"log.roll.ms", "1000", "2000", "10000"},
}

// lullKnobs replace bucketKnobs whose work would only repeat during a lull.
var lullKnobs = [][]string{
	{"ottla.bucket.sweep.interval.ms", "60000"},
	{"ottla.backup.interval.ms", "5000", "10000"},
	{"ottla.backup.retention.ms", "1000", "120000"},
	{"remote.log.manager.task.interval.ms", "2000", "5000"},
}

// DrawBucket adds a bucket with its settings, clients and faults to the plan of a seed.
func (p *Plan) DrawBucket() {
	r := rand.New(rand.NewPCG(p.Seed, 3))
	p.Bucket = &Bucket{
		Tiered:  subset(r, []string{"data", "copies", "churn", "table", "recreator"}, 0.7),
		Latency: between(r, time.Millisecond, 10*time.Millisecond),
	}
	// A long history has deep pages and many series of points. It is cheap with few nodes.
	switch {
	case p.HasLull() || len(p.Faults) == 0:
	case len(p.Roles) == 1 && len(p.Operations) == 0:
		p.insertLull(r.IntN(len(p.Faults)), between(r, time.Hour, 3*time.Hour))
	case len(p.Roles) <= 3 && r.IntN(2) == 0:
		p.drawLull(r)
	}
	knobs := bucketKnobs
	if p.HasLull() {
		knobs = slices.Concat(knobs, lullKnobs)
	}
	for _, knob := range knobs {
		p.Settings[knob[0]] = pick(r, knob[1:]...)
	}
	p.Clients = slices.Concat(p.Clients, []string{"rereader"}, subset(r, []string{"eraser", "tierer"}, 0.5))
	if r.IntN(5) == 0 && len(p.Roles) > 1 && !slices.Contains(p.Clients, "unclean-producer") {
		p.drawUnclean(r)
	}
	if r.IntN(5) > 0 {
		p.Bucket.Tiered = append(p.Bucket.Tiered, "unclean")
	}
	if r.IntN(2) == 0 {
		p.Settings["ottla.backup.enable"] = "true"
		p.Bucket.Disaster = &Disaster{At: time.Duration(r.Int64N(int64(p.Duration))), Roles: pick(r, p.Roles, shapes[0], pick(r, shapes...))}
	}
	p.drawBucketFaults(r)
	p.drawLosses(rand.New(rand.NewPCG(p.Seed, 5)))
}

// drawLosses lets half of the runs lose objects, and half of the others the catalog.
func (p *Plan) drawLosses(r *rand.Rand) {
	if p.Settings["ottla.bucket.check.interval.ms"] = pick(r, "3000", "10000"); p.HasLull() {
		p.Settings["ottla.bucket.check.interval.ms"] = "60000"
	}
	if r.IntN(2) == 0 {
		p.Bucket.LosesCatalog = r.IntN(2) == 0
		return
	}
	for range 1 + r.IntN(4) {
		p.Faults = append(p.Faults, Fault{
			Kind: pick(r, ObjectsLost, ObjectsLost, BucketLost), At: time.Duration(r.Int64N(int64(p.Duration))),
			For: between(r, time.Second, 30*time.Second), Node: Catalog, Seed: uint64(r.Uint32()),
		})
	}
	slices.SortStableFunc(p.Faults, func(a, b Fault) int { return cmp.Compare(a.At, b.At) })
}

// drawBucketFaults lets a third of the other faults coincide with one of the bucket, and moves some
// to the leader of the catalog. Further ones come at any time, also in a lull.
func (p *Plan) drawBucketFaults(r *rand.Rand) {
	kinds := append(subset(r, BucketKinds, 0.4), pick(r, BucketKinds...))
	add := func(at time.Duration, node int) {
		p.Faults = append(p.Faults, Fault{
			Kind: pick(r, kinds...), At: at, For: between(r, 300*time.Millisecond, 15*time.Second), Node: node, Seed: uint64(r.Uint32()),
		})
	}
	for i := range len(p.Faults) {
		if r.IntN(5) == 0 {
			p.Faults[i].Node = Catalog
		}
		if p.Faults[i].Kind == LastReplica {
			p.Faults[i].For += 10 * time.Second // it uploads before it dies
		}
		if f := p.Faults[i]; r.IntN(3) == 0 {
			add(max(0, f.At-between(r, 100*time.Millisecond, 2*time.Second)), f.Node)
		}
	}
	for range 1 + p.Duration/(30*time.Second) {
		add(time.Duration(r.Int64N(int64(p.Duration))), pick(r, Leader, Catalog))
	}
	slices.SortStableFunc(p.Faults, func(a, b Fault) int { return cmp.Compare(a.At, b.At) })
}
