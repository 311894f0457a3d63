package cli

import (
	"encoding/json"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"ottla/internal/cli"
)

// operator runs command lines against one node. $DIR is a temporary folder, and $URL a bucket in it.
type operator struct {
	*testing.T
	dir  string
	node served
}

func (o *operator) args(line string) []string {
	args, url := strings.Fields(line), "file:///"+strings.TrimPrefix(filepath.ToSlash(o.dir), "/")+"/bucket"
	for i := range args {
		args[i] = strings.NewReplacer("$DIR", o.dir, "$URL", url).Replace(args[i])
	}
	return args
}

func (o *operator) serve(folder string) {
	o.node = startServe(o.T, o.args("--set ottla.bucket.url=$URL --set ottla.backup.enable=true --set ottla.backup.interval.ms=50 "+
		"--set ottla.disk.reserve.bytes=0 --data $DIR/"+folder)...)
}

func (o *operator) try(line string) (code int, out, errs string) {
	return call(o.T, cli.Streams{In: strings.NewReader("a\nb\n"), Env: []string{cli.BootstrapEnv + "=" + o.node.Bootstrap}}, o.args(line)...)
}

func (o *operator) want(line string, wantCode int, part string) string {
	o.Helper()
	code, out, errs := o.try(line)
	if code != wantCode || !strings.Contains(out+errs, part) {
		o.Fatalf("ottla %s: exit code %d, want %d and %q in\n%s%s", line, code, wantCode, part, out, errs)
	}
	return out
}

// awaitPoint creates a topic, and returns the time of a point that has it.
func (o *operator) awaitPoint(topic string) string {
	o.want("topic create "+topic, 0, "")
	for tick, end := time.Tick(20*time.Millisecond), time.Now().Add(time.Minute); (<-tick).Before(end); {
		var r restoredTopic
		if code, out, _ := o.try("restore $URL --dry-run --at now --as other --format json --topic " + topic); code == 0 && json.Unmarshal([]byte(out), &r) == nil {
			return r.Time.Format("2006-01-02T15:04:05.000Z")
		}
	}
	o.Fatal("no point has ", topic)
	return ""
}

func TestRestoreOfANode(t *testing.T) {
	o := &operator{T: t, dir: t.TempDir()}
	o.serve("old")
	o.want("topic create orders -c remote.storage.enable=true", 0, "")
	o.want("produce orders", 0, "")
	early := o.awaitPoint("early")
	o.want("produce orders", 0, "")
	o.awaitPoint("late")
	o.node.stop()
	old := filepath.Join(o.dir, "bucket", o.node.ClusterID)
	objects := filesOf(t, old)

	o.want("bucket points $URL --all", 0, early)
	o.want("restore $URL --data $DIR/old", 1, "is not empty")
	o.want("restore $URL --data $DIR/new --at 2001-01-01", 1, "The oldest is from")
	o.want("restore $URL --data $DIR/new --at=", 2, "is not a time")
	o.want("restore $URL --data $DIR/new --plan AQID", 2, "is not a plan")
	o.want("restore $URL --data $DIR/new --brokers 1,2", 2, "--broker-ids")
	o.want("restore $URL --data $DIR/new --broker-ids 1,2", 2, "to run alone")
	o.want("restore $URL --data $DIR/new --broker-racks one=a", 2, "is no broker's id")
	o.want("restore $URL --data $DIR/new --broker-racks 1=b,1=a --set broker.rack=a", 2, "twice")
	o.want("restore $URL --data $DIR/new --broker-racks 1=a --set broker.rack=b", 2, "not its broker.rack")
	o.want("restore $URL --data $DIR/new --broker-racks 1=a --set broker.rack=a --dry-run", 0, "Nothing was changed")
	o.want("restore $URL --data $DIR/new --dry-run", 0, "Nothing was changed")
	if _, err := os.Stat(filepath.Join(o.dir, "new")); err == nil {
		t.Fatal("the folder was created")
	}

	packs, _ := filepath.Glob(filepath.Join(old, "*", "packs"))
	if err := os.Rename(packs[0], packs[0]+"-away"); err != nil {
		t.Fatal(err)
	}
	o.want("bucket verify $URL", 1, "is missing")
	o.want("restore $URL --data $DIR/new --at "+early, 1, "is missing")
	o.check(os.CopyFS(packs[0], os.DirFS(packs[0]+"-away")))
	for _, pack := range o.objects("packs/*/*") {
		o.flip(pack)
	}
	o.want("restore $URL --data $DIR/new --at "+early, 1, "is damaged")
	o.want("restore $URL --data $DIR/new --allow-loss", 1, "or empty the folder")
	o.want("restore $URL --data $DIR/new --only orders", 1, "or empty the folder")
	o.want("restore $URL --data $DIR/empty --allow-loss --dry-run", 0, "lost        orders-0")
	o.want("restore $URL --data $DIR/empty --allow-loss --dry-run", 0, "[records_lost] orders lacks")
	o.check(os.RemoveAll(packs[0]))
	o.want("storage check $DIR/new", 1, "only partly restored")
	o.want("restore $URL --data $DIR/new --at 2200-01-01", 1, "has an unfinished restore")
	if err := os.Rename(packs[0]+"-away", packs[0]); err != nil {
		t.Fatal(err)
	}
	o.want("restore $URL --data $DIR/new --set delegation.token.secret.key=hush", 0, "secret.key=... --set ")
	o.want("storage verify $DIR/new", 0, ": 0 problems")
	o.serve("new")
	if got := o.want("consume orders -e", 0, ""); got != "a\nb\n" {
		t.Errorf("the early point has %q", got)
	}
	o.want("config broker --delete ottla.retention.paused", 0, "")
	o.awaitPoint("late")
	o.want("restore $URL --data $DIR/third", 2, "--cluster "+o.node.ClusterID)
	o.want("restore $URL --data $DIR/third --cluster "+o.node.ClusterID, 0, "Restored as cluster")
	o.want("bucket verify $URL", 0, "problems: 0")
	if !reflect.DeepEqual(objects, filesOf(t, old)) {
		t.Error("the objects of the old cluster have changed")
	}
}

func TestRestoreOfATopicThatWasCreatedAgain(t *testing.T) {
	o := &operator{T: t, dir: t.TempDir()}
	o.serve("data")
	o.want("topic create orders -p 2 -c max.message.bytes=54321", 0, "")
	o.want("produce orders -p 1", 0, "")
	o.awaitPoint("before")
	o.want("restore $URL --topic orders --as old", 1, "give --at")
	o.want("topic delete orders", 0, "")
	o.want("topic create orders", 0, "")
	o.awaitPoint("after")
	o.want("restore $URL --topic orders", 1, "--as")
	o.want("restore $URL --topic order", 1, "has a topic order")
	o.want("restore $URL --topic orders --as old --topic-config retention.ms=1 --dry-run", 0, "[records_deleted] old ")
	o.want("restore $URL --topic orders --as old --topic-config retention.ms=-1", 0, "partitions 2")
	o.want("consume old -e -f %p:%o:%s,", 0, "1:0:a,1:1:b,")
	if got := o.want("topic config old --overrides", 0, "54321"); !strings.Contains(got, "retention.ms") || strings.Contains(got, "restore") {
		t.Errorf("configs: %s", got)
	}
	o.want("topic delete orders", 0, "")
	_, _, notes := o.try("restore $URL --topic orders --dry-run")
	_, at, found := strings.Cut(notes, "add --at ")
	if !found {
		t.Fatalf("the earlier topic is not named: %s", notes)
	}
	o.want("restore $URL --topic orders --at "+strings.Fields(at)[0], 0, "partitions 2")
}
