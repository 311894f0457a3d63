package broker

import (
	"fmt"
	"regexp"
	"slices"
	"testing"
	"time"

	"ottla/internal/datadir"
	"ottla/internal/record"
	"ottla/internal/storage/logfile"
)

const (
	metaPath     = "/data/" + logfile.MetaPropertiesFile
	metaCopyPath = "/data/" + logfile.MetaCopyFile
	expiryPath   = "/data/" + logfile.ExpiryFile
)

// loseMeta removes meta.properties and its copy.
func (w *world) loseMeta(dir string) {
	w.must(w.mem.Remove(dir + "/" + logfile.MetaPropertiesFile))
	w.must(w.mem.Remove(dir + "/" + logfile.MetaCopyFile))
}

// damagedFiles returns the files that `ottla storage verify` names, apart from the logs of partitions.
func (w *world) damagedFiles() (files []string) {
	w.Helper()
	problems, err := datadir.Verify(w.mem, "/data", record.NewCodecs())
	w.must(err)
	for _, p := range problems {
		files = append(files, p.File)
	}
	return files
}

func TestVerifyFindsWhatAStartRepairs(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		c.place("t", 1, 2, 3)
		c.connect(1).mustProduce("t", 0, "x")
		w := c.world(1)
		for _, row := range []struct{ file, fault string }{
			{metaPath, "flipped"}, {metaPath, "emptied"}, {metaPath, "deleted"}, {metaCopyPath, "cut"},
			{expiryPath, "flipped"}, {expiryPath, "emptied"}, {progressPath, "cut"}, {metadataSegment, "flipped"}, {quorumStatePath, "flipped"},
		} {
			c.stop(1)
			if found := w.damagedFiles(); len(found) > 0 {
				t.Fatalf("before %v: verify names %v", row, found)
			}
			w.damageFile(row.file, row.fault, nil)
			found := w.damagedFiles()
			c.start(1)
			c.awaitWhole()
			if want, repaired := []string{row.file}, c.nodes[1].repaired(); !slices.Equal(found, want) || !slices.Equal(repaired, want) {
				t.Errorf("%v: verify names %v, and the node %v", row, found, repaired)
			}
			c.await("expiry", func() bool { now, _ := c.nodes[1].expiry(); return now > 0 })
		}
		c.awaitValues("t", "[x]")
	})
}

func TestCrashesRaiseNoDoubt(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		for i := range 12 {
			c.place(fmt.Sprint("t", i), 1, 2, 3)
			elapse(time.Duration(i) * 170 * time.Millisecond)
			ids := [][]int32{{c.active()}, {1, 2, 3}, c.others(c.active())}[i%3]
			if i%2 == 0 {
				c.kill(ids...)
			} else {
				c.powerOff(ids...)
			}
			c.start(ids...)
			for _, id := range ids {
				if repaired := c.nodes[id].repaired(); len(repaired) > 0 {
					t.Errorf("round %d: node %d has repaired %v", i, id, repaired)
				}
			}
		}
	}, shortLog...)
}

func TestSingleNodeWithDamagedExpiryStartsAsAdvised(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T, w *world) {
		w.fill()
		w.flipAt(expiryPath, `"time":9`, 1)
		wantErrorWith(t, w.checkStart(), "then delete the file")
		_, err := w.tryStart()
		wantErrorWith(t, err, "then delete the file")
		w.must(w.mem.Remove(expiryPath))
		w.start()
	})
}

func TestMetaPropertiesWithoutACopyIsWrittenAsAdvised(t *testing.T) {
	t.Parallel()
	lose := func(w *world) {
		w.must(w.mem.Remove(metaCopyPath))
		replacing(metaPath, "")(w)
	}
	inCluster(t, func(_ *testing.T, c *cluster) {
		c.place("t", 1)
		c.connect(1).mustProduce("t", 0, "x")
		c.stop(1)
		lose(c.world(1))
		c.wantRefused(1, "replace it by the lines version=1, node.id=1 and cluster.id")
		replacing(metaPath, "version=1\nnode.id=1\ncluster.id="+c.nodes[2].ClusterID())(c.world(1))
		c.start(1)
		c.awaitWhole()
		c.awaitValues("t", "[x]")
	})
	bubble(t, func(_ *testing.T, w *world) {
		w.fill()
		lose(w)
		w.wantRefusal("votedDirectoryId in " + quorumStatePath)
		id := regexp.MustCompile(`"votedDirectoryId":"(.*?)"`).FindStringSubmatch(w.files()[quorumStatePath])[1]
		replacing(metaPath, "version=1\nnode.id=1\ncluster.id=any\ndirectory.id="+id)(w)
		w.connect(w.start()).mustProduce("t", 0, "x")
	})
}
