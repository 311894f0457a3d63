package cli

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// awaitOutput repeats a command until it succeeds with an output that holds accepts.
func (o *operator) awaitOutput(line string, holds func(out string) bool) {
	o.Helper()
	for tick, end := time.Tick(20*time.Millisecond), time.Now().Add(time.Minute); ; {
		code, out, errs := o.try(line)
		if code == 0 && holds(out) {
			return
		}
		if (<-tick).After(end) {
			o.Fatalf("ottla %s: waited in vain; exit code %d\n%s%s", line, code, out, errs)
		}
	}
}

func with(part string) func(string) bool {
	return func(out string) bool { return strings.Contains(out, part) }
}

func without(part string) func(string) bool {
	return func(out string) bool { return !strings.Contains(out, part) }
}

// reports accepts the JSON of a command of 'ottla bucket'.
func reports(action string, executed bool) func(string) bool {
	return func(out string) bool {
		var got map[string]any
		return json.Unmarshal([]byte(out), &got) == nil && got["action"] == action && got["executed"] == executed
	}
}

func (o *operator) restartWithBucket(folder, backup string) {
	if o.node.stop != nil {
		o.node.stop()
	}
	o.node = startServe(o.T, o.args("--set ottla.bucket.url=$URL --set ottla.backup.interval.ms=50 --set remote.log.manager.task.interval.ms=50 "+
		"--set ottla.disk.reserve.bytes=0 --set ottla.backup.enable="+backup+" --data $DIR/"+folder)...)
}

func TestBucketCommandsWithoutABucket(t *testing.T) {
	o := &operator{T: t, dir: t.TempDir()}
	o.node = startServe(t, o.args("--set ottla.disk.reserve.bytes=0 --data $DIR/data")...)
	for _, line := range []string{"repair", "adopt", "adopt --execute", "delete --points --execute", "delete --set-aside x"} {
		o.want("bucket "+line, 1, "does not use a bucket")
	}
	o.want("bucket delete --execute", 2, "either --points or --set-aside")
	o.want("bucket delete --points --set-aside x", 2, "either --points or --set-aside")
	o.want("bucket delete x --points", 2, `"x"`)
	o.want("bucket adopt x", 2, `"x"`)
}

func TestBucketIsRepairedAdoptedAndDeleted(t *testing.T) {
	o := &operator{T: t, dir: t.TempDir()}
	o.restartWithBucket("data", "true")
	o.awaitPoint("early")
	o.want("bucket adopt --execute", 1, "nothing to adopt")
	o.want("bucket delete --points --execute", 1, "backup is on")
	o.want("bucket delete --set-aside typo --execute", 1, "no history")
	o.want("bucket repair typo", 1, "is not an object")
	o.want("bucket repair", 0, "The check has begun")
	o.awaitOutput("bucket repair --format json", reports("repair", true))

	o.node.stop()
	if err := os.CopyFS(filepath.Join(o.dir, "image"), os.DirFS(filepath.Join(o.dir, "data"))); err != nil {
		t.Fatal(err)
	}
	o.restartWithBucket("data", "true")
	o.awaitPoint("late")
	o.restartWithBucket("image", "true")
	o.followAdvice("bucket adopt", "adopt")
	o.awaitPoint("adopted")

	o.restartWithBucket("image", "false")
	o.followAdvice("bucket delete --points", "delete-points")
	o.want("bucket delete --points", 1, "has no restore points")
}

// followAdvice runs a command that health advises, first without --execute.
func (o *operator) followAdvice(line, action string) {
	o.Helper()
	advice := "'ottla " + line + " --execute'"
	o.awaitOutput("cluster health", with(advice))
	o.awaitOutput(line+" --format json", reports(action, false))
	o.want(line, 0, "Nothing was changed. Add --execute")
	o.want("cluster health", 0, advice)
	o.awaitOutput(line+" --execute --format json", reports(action, true)) // a node that has just started says to try again
	o.awaitOutput("cluster health", without(advice))
}
