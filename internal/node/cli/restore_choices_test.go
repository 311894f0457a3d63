package cli

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"ottla/internal/backup/point"
	"ottla/internal/backup/restore"
	"ottla/internal/broker"
	"ottla/internal/cli"
	"ottla/internal/tier/extent"
)

func (o *operator) check(err error) {
	o.Helper()
	if err != nil {
		o.Fatal(err)
	}
}

// objects returns the files below the root of the running or last cluster.
func (o *operator) objects(pattern string) []string {
	files, _ := filepath.Glob(filepath.Join(o.dir, "bucket", o.node.ClusterID, "*", filepath.FromSlash(pattern)))
	return files
}

func (o *operator) flip(file string) {
	o.Helper()
	data, err := os.ReadFile(file)
	o.check(err)
	for i := range data {
		data[i]++
	}
	o.check(os.Remove(file))
	o.check(os.WriteFile(file, data, 0o644))
}

func (o *operator) await(what string, holds func() bool) {
	o.Helper()
	for tick, end := time.Tick(20*time.Millisecond), time.Now().Add(time.Minute); !holds(); {
		if (<-tick).After(end) {
			o.Fatal("waited in vain for ", what)
		}
	}
}

// stored opens the root of the running or last cluster.
func (o *operator) stored() storedCluster {
	bucket, closeBucket, err := openBucket(&cli.App{}, broker.OS, &serveFlags{}, o.args("$URL")[0])
	o.check(err)
	o.Cleanup(closeBucket)
	clusters, err := findClusters(o.Context(), bucket, o.node.ClusterID)
	o.check(err)
	return clusters[0]
}

func (o *operator) newestPoint() *point.Point {
	c := o.stored()
	p, err := point.Read(o.Context(), c.root, c.names, c.names[len(c.names)-1])
	o.check(err)
	return p
}

// Each remedy of the errors is followed.
func TestRestorePastAMissingObject(t *testing.T) {
	o := &operator{T: t, dir: t.TempDir()}
	o.serve("old")
	o.want("topic create orders logs", 0, "")
	o.want("quota set --user alice producer_byte_rate=765432", 0, "")
	o.want("produce orders", 0, "")
	early := o.awaitPoint("early")
	o.want("produce logs", 0, "")
	o.awaitPoint("middle")
	o.want("produce logs", 0, "")
	o.awaitPoint("late")
	p := o.newestPoint()
	o.check(os.Remove(o.objects(p.Name.Series.PackKey(p.Partitions[p.KeysOf("logs")[0]].Pieces[0].Pack))[0]))
	o.want("restore $URL --topic logs --as copy --at now --dry-run", 1, "--only logs --allow-loss")
	o.want("restore $URL --topic logs --as copy --at "+early, 0, "restored copy")
	o.want("restore $URL --topic orders --as other --at now --dry-run", 0, "would restore other")
	o.want("restore $URL --topic logs --allow-loss", 2, "is for a new cluster")
	o.node.stop()

	from := "restore $URL --cluster " + o.node.ClusterID
	for _, part := range []string{"is missing (needed for the offsets 0 to", "--only", "--allow-loss", "'ottla bucket verify'"} {
		o.want(from+" --data $DIR/new --dry-run", 1, part)
	}
	o.want(from+" --data $DIR/new --dry-run --at "+early, 0, "Leave out --dry-run to restore")
	o.want(from+" --data $DIR/new --only order", 1, "did you mean orders?")
	o.want(from+" --data $DIR/new --only=", 2, "needs the names")
	o.want(from+" --data $DIR/new --only orders,late", 0, "Restored")
	o.want(from+" --data $DIR/lossy --only logs --allow-loss --dry-run", 0, "lost        logs-0: offsets 0 to")
	var r restoredNode
	o.check(json.Unmarshal([]byte(o.want(from+" --data $DIR/lossy --allow-loss --format json", 0, "")), &r))
	if len(r.Lost) != 1 || r.Lost[0] != (restore.Loss{Topic: "logs", Last: r.Lost[0].Last}) {
		t.Fatalf("lost: %+v", r.Lost)
	}
	o.want("restore $URL --data $DIR/again --plan "+r.Plan, 0, "lost        logs-0")
	o.want("storage verify $DIR/lossy", 0, ": 0 problems")

	o.serve("new")
	o.want("consume orders -e", 0, "a\nb\n")
	o.want("quota list", 0, "765432")
	if topics := o.want("topic list", 0, "late"); strings.Contains(topics, "logs") {
		t.Errorf("topics: %s", topics)
	}
	o.node.stop()
	o.serve("lossy")
	if got, want := o.want("consume logs -e -f %o", 0, ""), "0123"[r.Lost[0].Last+1:]; got != want {
		t.Errorf("offsets %s, want %s", got, want)
	}
}

func TestRestoreNamesTheNewestReadablePointAndStalePartitions(t *testing.T) {
	o := &operator{T: t, dir: t.TempDir()}
	o.serve("old")
	o.want("topic create orders", 0, "")
	o.awaitPoint("late")
	o.node.stop()
	p := o.newestPoint()
	next := p.Name
	next.Number, next.Time = next.Number+1, next.Time+1
	file := filepath.Join(filepath.Dir(o.objects(p.Name.Key())[0]), filepath.Base(next.Key()))
	o.check(os.WriteFile(file, (&point.Change{Name: next, Stale: map[extent.Key]int64{p.KeysOf("orders")[0]: 1000}}).Encode(), 0o644))
	for _, command := range []string{"bucket points $URL", "bucket verify $URL", "restore $URL --data $DIR/new --dry-run"} {
		o.want(command, 0, "orders-0 was offline at this point, so it is restored as it was at 1970-01-01T00:00:01.000Z")
		o.want(command, 0, "transactions may be only partly restored")
	}
	if out := o.want("restore $URL --data $DIR/new --dry-run --only late", 0, ""); strings.Contains(out, "offline") {
		t.Errorf("a topic that is left out is named: %s", out)
	}

	o.flip(file)
	o.want("bucket points $URL", 0, "The newest point cannot be read")
	o.want("restore $URL --data $DIR/new --allow-loss", 1, "To restore it, give --at "+pointTime(p.Name.Time))
	o.want("restore $URL --data $DIR/new --at "+pointTime(p.Name.Time), 0, "Restored")
}

// serveTiered starts a node without backup, and gives it the topic events with two uploaded records or more.
func (o *operator) serveTiered() {
	o.node = startServe(o.T, o.args("--set ottla.bucket.url=$URL --set remote.log.manager.task.interval.ms=20 --set ottla.disk.reserve.bytes=0 --data $DIR/old")...)
	o.want("topic create events -p 2 -c remote.storage.enable=true -c internal.segment.bytes=100 -c max.message.bytes=54321", 0, "")
	o.want("produce events -p 0", 0, "")
	o.want("produce events -p 0", 0, "")
	o.want("produce events -p 0", 0, "")
	o.await("the uploads", func() bool {
		return len(o.objects("topics/0*")) > 0 && len(o.objects("data/*/0/0*")) > 0 && o.scanEvents().End >= 2
	})
}

func (o *operator) scanEvents() extent.Head {
	root := o.stored().root
	for l, err := range extent.ListObjects(o.Context(), root, extent.Data) {
		o.check(err)
		head, err := extent.Objects{Store: root, Key: l.Key}.Scan(o.Context(), l.Sizes)
		o.check(err)
		return head
	}
	return extent.Head{}
}

func TestRestoreWithoutPointsIntoAnotherBucket(t *testing.T) {
	o := &operator{T: t, dir: t.TempDir()}
	o.serveTiered()
	o.want("restore $URL --topic events --as copy", 1, "ottla restore URL --only events --data FOLDER")
	o.node.stop()
	o.want("restore $URL --data $DIR/new --at -1h", 1, "leave out --at")
	o.want("restore $URL --only events --data $DIR/first", 0, "lacks newer records")
	o.want("restore $URL --data $DIR/new", 2, "--cluster "+o.node.ClusterID)

	o.check(os.WriteFile(filepath.Join(o.dir, "old.properties"), []byte(o.args("ottla.bucket.url=$URL")[0]), 0o644))
	line := "restore --source-config $DIR/old.properties --data $DIR/new --cluster " + o.node.ClusterID
	o.want(line+" --source-set log.dirs=x", 2, "takes ottla.bucket.KEY")
	o.want(line+" --source-set ottla.bucket.secret=x", 2, "no key")
	o.want(line, 1, "give this node ottla.bucket.url")
	o.want(line+" --set ottla.bucket.url=$URL-2", 0, "Restored")
	o.check(os.RemoveAll(filepath.Join(o.dir, "bucket")))
	o.node = startServe(t, o.args("--set ottla.bucket.url=$URL-2 --set ottla.disk.reserve.bytes=0 --data $DIR/new")...)
	o.want("consume events -p 0 -e", 0, "a\nb\n")
	o.want("produce events -p 1", 0, "2 of 2 records written to events")
	o.want("topic config events --overrides", 0, "54321")
}

func TestSourceOfARestoreGetsNoSecretOfTheNode(t *testing.T) {
	var mu sync.Mutex
	var signatures []string
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		signatures = append(signatures, r.Header.Get("Authorization"))
		fmt.Fprint(w, "<ListBucketResult></ListBucketResult>")
	}))
	defer server.Close()
	streams := cli.Streams{Env: []string{"OTTLA_BUCKET_SECRET_KEY=new-secret", "OTTLA_BUCKET_ACCESS_KEY=new-key"}}
	args := []string{"restore", "s3://old/kafka", "--data", t.TempDir(), "--source-set", "ottla.bucket.endpoint=" + server.URL}
	if code, _, errs := call(t, streams, args...); code != 2 || !strings.Contains(errs, "only the settings of --source-config") {
		t.Errorf("without keys: exit code %d, %s", code, errs)
	}
	_, _, errs := call(t, streams, append(args, "--source-set", "ottla.bucket.access.key=old-key", "--source-set", "ottla.bucket.secret.key=old-secret")...)
	mu.Lock()
	defer mu.Unlock()
	if !strings.Contains(errs, noCluster) || len(signatures) == 0 || slices.ContainsFunc(signatures, func(s string) bool { return !strings.Contains(s, "old-key") }) {
		t.Errorf("%s after requests with %q", errs, signatures)
	}
}

func TestRestoreOfWhatWasSetAside(t *testing.T) {
	o := &operator{T: t, dir: t.TempDir()}
	o.serveTiered()
	head := o.scanEvents()
	o.check(extent.WriteAside(t.Context(), o.stored().root, &head))
	name := extent.AsideName(&head)
	o.want("bucket points $URL", 0, fmt.Sprintf("set aside %s: offsets 0 to %d of events-0", name, head.End-1))
	o.want("bucket verify $URL", 0, "problems: 0")
	line := "restore $URL --set-aside=" + name
	o.want(line, 2, "needs --as")
	o.want(line+"0 --as other", 1, "'ottla bucket points' lists")
	o.want(line+" --as events", 1, "give another name with --as")
	o.want(line+" --as other", 0, "restored other")
	o.want("consume other -e -f %o:%s,", 0, "0:a,1:b,")
	o.want("topic config other --overrides", 0, "retention.ms")
}

func TestRestoreOfABucketWithoutAReadablePoint(t *testing.T) {
	o := &operator{T: t, dir: t.TempDir()}
	o.serveTiered()
	o.node.stop()
	file := filepath.Join(filepath.Dir(o.objects("data")[0]), filepath.FromSlash(point.Name{}.Key()))
	o.check(os.MkdirAll(filepath.Dir(file), 0o755))
	o.check(os.WriteFile(file, []byte("no point"), 0o644))
	o.want("restore $URL --data $DIR/new", 1, "with --without-points")
	o.want("restore $URL --data $DIR/new --without-points", 0, "Restored")
}
