package compat

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"ottla/internal/backup/point"
	"ottla/internal/config"
	"ottla/internal/objstore"
	"ottla/internal/tier/extent"
	"ottla/internal/vfs"
)

var bucketName = flag.String("bucket", "", "write testdata/buckets/`name`")

const (
	bucket   = "file://$DIR/bucket"
	inBucket = " ottla.bucket.url=" + bucket + " "
	backedUp = inBucket + `ottla.backup.enable=true ottla.backup.interval.ms=500 ottla.bucket.extent.bytes=256 ottla.bucket.page.refs=2
		remote.log.manager.task.interval.ms=100 `
)

// TestBucket restores a cluster from each stored bucket, and finds all that was in it.
func TestBucket(t *testing.T) {
	t.Parallel()
	if *bucketName != "" {
		writeBucket(newShell(t), filepath.Join("testdata", "buckets", *bucketName))
		return
	}
	dirs, _ := filepath.Glob("testdata/buckets/*")
	if len(dirs) == 0 {
		t.Fatal("no stored bucket")
	}
	for _, dir := range dirs {
		t.Run(filepath.Base(dir), func(t *testing.T) {
			s := newShell(t)
			check(t, os.CopyFS(filepath.Join(s.dir, "bucket"), os.DirFS(dir)))
			s.must("bucket verify " + bucket)
			s.must("restore --data $DIR/data " + bucket)
			_, ready := s.start("serve --data $DIR/data" + setFlags(small+secured+inBucket))
			s.connectTo(ready(), "admin")
			checkTopics(s)
			s.expect("consume archive -e -f %o", "01234567")
			s.must("later | produce payments")
			s.await("consume payments -e --isolation-level read_committed", "later")
			s.expect("consume payments -e --isolation-level read_committed", "committed later")
			checkServices(s)
		})
	}
}

// TestBucketWithoutPoints restores the tiered topics of each stored bucket from their extents alone.
func TestBucketWithoutPoints(t *testing.T) {
	t.Parallel()
	backups, _ := filepath.Glob("testdata/buckets/*")
	tiered, _ := filepath.Glob("testdata/tiered/*/bucket")
	if len(backups) == 0 || len(tiered) == 0 {
		t.Fatal("no stored bucket")
	}
	for _, dir := range append(backups, tiered...) {
		t.Run(strings.TrimPrefix(filepath.ToSlash(dir), "testdata/"), func(t *testing.T) {
			s := newShell(t)
			check(t, os.CopyFS(filepath.Join(s.dir, "bucket"), os.DirFS(dir)))
			s.must("restore --without-points --data $DIR/data " + bucket)
			_, ready := s.start("serve --data $DIR/data" + setFlags(small+secured+firstUser+inBucket))
			s.connectTo(ready(), "admin")
			s.must("later | produce archive")
			s.await("consume archive -e -f %o:%s", "0:aaa")
			s.await("consume archive -e -f %s", "aaalater")
		})
	}
}

// writeBucket never replaces a stored bucket.
func writeBucket(s *shell, dir string) {
	node, ready := s.start("serve --data $DIR/data" + setFlags(small+secured+firstUser+backedUp))
	s.connectTo(ready(), "admin")
	s.must("topic create archive -c remote.storage.enable=true -c internal.segment.bytes=256")
	for range 8 {
		s.must(strings.Repeat("a", 100) + " | produce archive -z none")
	}
	storeTopics(s)
	storeTransactions(s)
	storeServices(s)
	s.awaitPoint()
	check(s.t, errors.Join(node.Process.Signal(syscall.SIGTERM), node.Wait()))
	check(s.t, os.CopyFS(dir, os.DirFS(filepath.Join(s.dir, "bucket"))))
}

// awaitPoint waits until a point has all that was written so far. It can be called once.
func (s *shell) awaitPoint() {
	s.must("topic create last")
	s.await(fmt.Sprint("restore ", bucket, " --topic last --as copy --at now --dry-run"), "would restore")
}

// backup covers the commands for a bucket.
func (r *recorder) backup(metrics entries) {
	_, ready := r.start("serve --data $DIR/source" + setFlags(small+plain+backedUp))
	r.connectTo(ready(), "")
	r.must("topic create archive -c remote.storage.enable=true")
	r.must("a | produce archive")
	r.awaitPoint()
	r.script("backup")
	r.scrape(metrics)
	if strings.Contains(r.must("restore --help"), "--allow-loss") {
		r.weakenBucket("weak")
		r.script("weak")
	}
}

// weakenBucket copies a stored bucket, and gives it a stale partition, a history that was set aside
// and a missing pack.
func (s *shell) weakenBucket(folder string) {
	ctx, dir := s.t.Context(), filepath.Join(s.dir, folder)
	check(s.t, os.CopyFS(dir, os.DirFS("testdata/buckets/version-1")))
	store, err := objstore.Open(config.Bucket{URL: "file://" + dir, Folder: dir}, objstore.Options{FS: vfs.OS{}, Random: rand.New(rand.NewPCG(1, 1))})
	check(s.t, err)
	defer store.Close()
	roots, err := point.Roots(ctx, store)
	check(s.t, err)
	root := objstore.Prefixed(store, roots[0])
	names, err := point.List(ctx, root)
	check(s.t, err)
	p, err := point.Read(ctx, root, names, names[len(names)-1])
	check(s.t, err)
	archive, next := p.Heads[p.KeysOf("archive")[0]], p.Name
	next.Number++
	data := (&point.Change{Name: next, Stale: map[extent.Key]int64{archive.Key: next.Time}}).Encode()
	check(s.t, errors.Join(root.Put(ctx, next.Key(), bytes.NewReader(data), int64(len(data))), extent.WriteAside(ctx, root, &archive),
		root.Delete(ctx, next.Series.PackKey(p.Partitions[p.KeysOf("orders")[0]].Pieces[0].Pack))))
}
