package broker

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// A node creates the folder of a new bucket, but not one that has vanished.
func TestFolderOfTheBucket(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T, w *world) {
		run := func() (entries int) {
			n := w.start("ottla.bucket.url=file:///mnt/bucket", "ottla.backup.enable=true")
			time.Sleep(15 * time.Second)
			synctest.Wait()
			w.close(n)
			found, _ := w.mem.ReadDir("/mnt/bucket")
			return len(found)
		}
		if entries := run(); entries != 2 {
			t.Fatalf("%d entries, want the uploads and the cluster\n%s", entries, w.log)
		}
		w.must(w.mem.RemoveAll("/mnt/bucket"))
		if entries := run(); entries != 0 || !strings.Contains(w.log.String(), "Mount its file system") {
			t.Errorf("%d entries below the mount point\n%s", entries, w.log)
		}
	})
}
