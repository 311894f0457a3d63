package broker

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	admin "ottla/internal/client"
	"ottla/internal/health"
	"ottla/internal/tier/extent"
)

const checkOften = "ottla.bucket.check.interval.ms=5000"

// described is what health says of the bucket.
func (r *tierRig) described() *health.NodeStatus {
	answers := health.Answers{}
	for _, id := range r.running() {
		if n := r.nodes[id]; n.tier != nil {
			status := n.describeHealth(nil)
			status.Warnings = health.OfBucket.Select(status.Warnings)
			answers[n.static.NodeID] = health.Answer{Status: status}
		}
	}
	return answers.Sum()
}

func (r *tierRig) awaitDescribed(what string, holds func(*health.NodeStatus) bool) *health.NodeStatus {
	r.Helper()
	var b *health.NodeStatus
	for began := time.Now(); time.Since(began) < 3*time.Minute; elapse(100 * time.Millisecond) {
		if b = r.described(); holds(b) {
			return b
		}
	}
	r.Fatalf("waited in vain for %s: %+v, %+v", what, b.Warnings, b.Points)
	return nil
}

func (r *tierRig) awaitAdvice(part string) string {
	r.Helper()
	return fmt.Sprint(r.awaitDescribed(part, func(b *health.NodeStatus) bool { return strings.Contains(fmt.Sprint(b.Warnings), part) }).Warnings)
}

func (r *tierRig) awaitNoAdvice() {
	r.Helper()
	r.awaitDescribed("the end of the warnings", func(b *health.NodeStatus) bool { return len(b.Warnings) == 0 })
}

// awaitCheck waits until all brokers know their bucket.
func (r *tierRig) awaitCheck() {
	r.Helper()
	r.await("the marker", func() bool {
		for _, n := range r.nodes {
			if n.tier != nil && n.tier.MayWrite() != nil {
				return false
			}
		}
		return true
	})
}

// awaitWhole waits for a whole point that has all that was committed before the call.
func (r *tierRig) awaitWhole() {
	r.Helper()
	since := time.Now()
	r.awaitDescribed("a whole point", func(b *health.NodeStatus) bool {
		return b.Points != nil && b.Points.WholeKnown && b.Points.WholeAgeSeconds < time.Since(since).Seconds()
	})
}

// command does what 'ottla bucket' does, first without --execute.
func (r *tierRig) command(action string, names ...string) error {
	r.Helper()
	r.awaitDescribed("the catalog", func(b *health.NodeStatus) bool { return b.Points != nil })
	cl, err := kgo.NewClient(kgo.SeedBrokers(hostOf(r.running()[0])+":9092"), kgo.Dialer(r.outside.Dial), kgo.DisableClientMetrics())
	r.world(1).must(err)
	defer cl.Close()
	if err := admin.CommandBucket(context.Background(), cl, health.BucketCommand{Action: action, Names: names, DryRun: true}); err != nil {
		return err
	}
	return admin.CommandBucket(context.Background(), cl, health.BucketCommand{Action: action, Names: names})
}

// awaitAside returns the name of the only history that is set aside, and the values that it has.
func (r *tierRig) awaitAside() (name string, values []string) {
	r.Helper()
	r.awaitAdvice("t-0 has lost records that the bucket still has")
	names := r.described().Points.SetAside
	name = names[len(names)-1]
	r.awaitAdvice("'ottla bucket delete --set-aside " + name + " --execute'")
	h, err := extent.ReadAside(r.Context(), r.root(), name)
	r.world(1).must(err)
	objects := extent.Objects{Store: r.root(), Key: h.Key}
	for ref, err := range objects.Extents(r.Context(), h.Refs, -1) {
		r.world(1).must(err)
		footer, err := objects.Footer(r.Context(), ref)
		r.world(1).must(err)
		for batch, err := range objects.Batches(r.Context(), ref, footer, ref.Base) {
			r.world(1).must(err)
			for rec := range batch.Records(r.nodes[r.running()[0]].codecs) {
				values = append(values, string(rec.Value))
			}
		}
	}
	return name, values
}

// deleteAside deletes all that is set aside.
func (r *tierRig) deleteAside() {
	r.Helper()
	r.awaitAdvice("is set aside")
	for _, name := range r.described().Points.SetAside {
		r.world(1).must(r.command(health.DeleteSetAside, name))
	}
	r.awaitNoAdvice()
}

// objectOf returns the key in the bucket of an extent or page of t.
func (r *tierRig) objectOf(ref extent.Ref) string {
	return r.keys(r.head().Prefix() + ref.Name.String())[0]
}

// lose removes objects, and returns a function that puts them back.
func (r *tierRig) lose(keys ...string) (putBack func()) {
	before := r.mem.Clone()
	for _, key := range keys {
		r.mem.Remove(key)
	}
	return func() {
		for _, key := range keys {
			content, _ := before.Bytes(key)
			r.mem.Set(key, content)
		}
	}
}

func (r *tierRig) flip(key string) {
	content, _ := r.mem.Bytes(key)
	r.mem.Set(key, append([]byte{content[0] ^ 1}, content[1:]...))
}
