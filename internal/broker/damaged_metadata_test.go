package broker

import (
	"bytes"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"ottla/internal/datadir"
	"ottla/internal/raft"
	"ottla/internal/testkit/race"
)

const progressPath = "/data/" + raft.ProgressFile

// flipAt flips a bit in the byte after the last occurrence of a text in a file.
func (w *world) flipAt(file, after string, bit byte) {
	w.Helper()
	content := []byte(w.files()[file])
	at := bytes.LastIndex(content, []byte(after))
	if at < 0 {
		w.Fatalf("%s lacks %q", file, after)
	}
	content[at+len(after)] ^= bit
	replacing(file, string(content))(w)
}

func (n *Node) repaired() (files []string) {
	_, latest := n.repairs.Read()
	for _, r := range latest {
		files = append(files, r.File)
	}
	return files
}

func (w *world) metadataFiles() map[string]string {
	files := w.files()
	maps.DeleteFunc(files, func(name, _ string) bool { return filepath.Dir(name) != metadataFolder })
	return files
}

// fileFaults change the content of a file, given its older content. nil deletes it.
var fileFaults = map[string]func(now, older []byte) []byte{
	"flipped": func(b, _ []byte) []byte {
		if len(b) > 0 {
			b[len(b)*3/4] ^= 1
		}
		return b
	},
	"cut":     func(b, _ []byte) []byte { return b[:len(b)/2] },
	"emptied": func(_, _ []byte) []byte { return []byte{} },
	"deleted": func(_, _ []byte) []byte { return nil },
	"older":   func(_, older []byte) []byte { return older },
}

func (w *world) damageFile(file, fault string, older map[string]string) {
	now, exists := w.files()[file]
	var old []byte
	if content, existed := older[file]; existed {
		old = append([]byte{}, content...)
	}
	if content := fileFaults[fault](append([]byte{}, now...), old); content != nil {
		replacing(file, string(content))(w)
	} else if exists {
		w.must(w.mem.Remove(file))
	}
}

// The files come from a listing, so that a new kind is covered. The damaged node must then be needed for the majority.
func TestNodeRepairsEachFileOfItsMetadata(t *testing.T) {
	t.Parallel()
	race.Skip(t)
	for _, id := range []int32{1, 4} {
		for fault := range fileFaults {
			t.Run(fmt.Sprint(id, fault), func(t *testing.T) {
				t.Parallel()
				inCluster(t, func(t *testing.T, c *cluster) {
					c.own[4] = brokerOnly
					c.start(4)
					c.place("t", id)
					c.connect(id).mustProduce("t", 0, "x")
					for i := 0; ; i++ {
						w := c.world(id)
						older := w.files()
						c.stop(id)
						c.start(id)
						c.connect(id).mustCreate(fmt.Sprint("topic", i), 1)
						c.stop(id)
						files := append(slices.Sorted(maps.Keys(w.metadataFiles())), progressPath)
						if i < len(files) {
							t.Log(files[i])
							w.damageFile(files[i], fault, older)
						}
						c.start(id)
						c.awaitWhole()
						c.awaitQuorum(2, "[1 2 3] [4]")
						c.wantTopics("t", fmt.Sprint("topic", i))
						if i >= len(files) {
							break
						}
					}
					c.stop(2)
					c.awaitValues("t", "[x]")
					c.connect(id).mustCreate("last", 1)
				}, "default.replication.factor=1", "metadata.log.max.record.bytes.between.snapshots=20000", "metadata.max.retention.bytes=1")
			})
		}
	}
}

// Nodes 1 and 2 have committed a topic that 3 lacks. If 1 cut its log and voted, 3 would lead without the topic.
func TestVoterWithADamagedEndDoesNotVote(t *testing.T) {
	t.Parallel()
	for name, damage := range map[string]func(w *world, before map[string]string){
		"flipped": func(w *world, _ map[string]string) { w.flipAt(metadataSegment, "orders", 1) },
		"cut at a batch": func(w *world, before map[string]string) {
			replacing(metadataSegment, before[metadataSegment])(w)
		},
		"older folder": func(w *world, before map[string]string) {
			for file, content := range before {
				replacing(file, content)(w)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, func(t *testing.T, c *cluster) {
				w := c.world(1)
				c.stop(3)
				c.settle()
				before := w.metadataFiles()
				c.place("orders", 2, 1)
				c.connect(2).mustProduce("orders", 0, "x")
				c.stop(1)
				c.stop(2)
				damage(w, before)
				damaged := w.metadataFiles()
				wantErrorWith(t, c.tryStart(1, 3), "waits until the other voters have a leader")
				if len(c.nodes) > 0 || !maps.Equal(damaged, w.metadataFiles()) {
					t.Fatalf("without node 2, the nodes %v run, or node 1 has changed its folder", c.running())
				}
				c.start(1, 2, 3)
				c.awaitWhole()
				c.awaitValues("orders", "[x]")
				kept := filepath.Join(datadir.DamagedMetadataFolder("/data"), filepath.Base(metadataSegment))
				if got := c.nodes[1].repaired(); len(got) != 1 || w.files()[kept] != damaged[metadataSegment] {
					t.Errorf("the repairs are %v, or %s is not the damaged log", got, kept)
				}
			})
		})
	}
}

func TestTwoDamagedVotersWaitForARecovery(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		c.place("t", 3, 1, 2)
		c.connect(3).mustProduce("t", 0, "x")
		c.kill(1, 2, 3)
		for id := range int32(2) {
			c.world(id+1).flipAt(quorumStatePath, `"votedId":`, 4)
		}
		err := c.tryStart(1, 2, 3)
		wantErrorWith(t, err, quorumStatePath)
		wantErrorWith(t, err, "'ottla quorum recover' on a node whose metadata is intact")
		c.mustRecover(3, true)
		c.start(1, 2, 3)
		c.awaitWhole()
		c.awaitQuorum(1, "[1 2 3] []")
		c.awaitValues("t", "[x]")
	})
}

func TestStaticVoterWithDamagedMetadataVotesAgain(t *testing.T) {
	for _, file := range []string{quorumStatePath, metadataSegment, firstCheckpoint, bootstrapCheckpoint} {
		for _, fault := range []string{"flipped", "deleted"} {
			t.Run(filepath.Base(file)+fault, func(t *testing.T) {
				onStaticVoters(t, 30, func(_ *testing.T, k *kafkaQuorum) {
					elapse(time.Second)
					k.stop(3)
					k.world(3).damageFile(file, fault, nil)
					k.start(3)
					k.awaitWhole()
					k.awaitQuorum(1, "[1 2 3] []")
					k.powerOff(1, 2, 3)
					k.start(1, 3)
				})
			})
		}
	}
}

func TestDamagedProgressAccusesNobody(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		c.place("t", 1, 2, 3)
		elapse(3 * time.Second)
		c.stop(1)
		w, ids := c.world(1), fmt.Sprint(c.nodes[2].directoryID, c.nodes[3].directoryID)
		replacing(progressPath, strings.ReplaceAll(w.files()[progressPath], `"epoch":`, `"epoch":7`))(w)
		c.start(1)
		c.awaitQuorum(1, "[1 2 3] []")
		if got := c.nodes[1].repaired(); !slices.Equal(got, []string{progressPath}) || ids != fmt.Sprint(c.nodes[1].quorum.Voter(2).VoterDirectoryID, c.nodes[1].quorum.Voter(3).VoterDirectoryID) {
			t.Errorf("the repairs are %v, or a healthy voter was replaced", got)
		}
	})
}

// A single node either starts with all its metadata, or names a remedy that keeps all before the damage.
func TestSingleNodeWithDamagedMetadata(t *testing.T) {
	t.Parallel()
	for fault := range fileFaults {
		for i, more := 0, true; more; i++ {
			bubble(t, func(t *testing.T, w *world) {
				const noReserve = "ottla.disk.reserve.bytes=0"
				n := w.start(noReserve)
				c := w.connect(n)
				c.mustCreate("t", 1)
				c.mustProduce("t", 0, "x")
				w.close(n)
				older := w.files()
				n = w.start(noReserve)
				for i := range 50 {
					w.connect(n).mustCreate(fmt.Sprint("later", i), 1)
				}
				w.close(n)
				files := slices.Sorted(maps.Keys(w.metadataFiles()))
				more = i+1 < len(files)
				t.Log(files[i], fault)
				w.damageFile(files[i], fault, older)
				n, err := w.tryStart(noReserve)
				if err != nil {
					wantErrorWith(t, err, "run 'ottla quorum recover'")
					r, err := Recover(t.Context(), load(t), w.env(), true)
					if files[i] == metadataSegment && (fault == "emptied" || fault == "deleted") {
						wantErrorWith(t, err, "from a backup")
						return
					}
					w.must(err)
					if r.Damage == "" {
						t.Error("the recovery hides the damage")
					}
					n = w.start(noReserve)
				}
				defer w.close(n)
				if complete := err == nil || files[i] != metadataSegment; complete != (n.controller.Image().TopicByName("later49") != nil) {
					t.Errorf("the last topic must exist: %t", complete)
				}
				c = w.connect(n)
				c.mustProduce("t", 0, "y")
				if got, code := c.fetch("t", 0); !slices.Equal(got, []string{"x", "y"}) {
					t.Errorf("t has %q, %v", got, code)
				}
			})
		}
	}
}

// The new directory id of the voter must not cost the records that only its broker has.
func TestLastReplicaInSyncSurvivesDamagedMetadata(t *testing.T) {
	t.Parallel()
	inCluster(t, func(_ *testing.T, c *cluster) {
		c.own[4] = brokerOnly
		c.start(4)
		c.place("t", 1, 4)
		c.stop(4)
		c.connect(1).mustProduce("t", 0, "only on 1")
		c.stop(1)
		c.world(1).damageFile(quorumStatePath, "emptied", nil)
		c.start(4)
		c.start(1)
		c.awaitWhole()
		c.awaitValues("t", "[only on 1]")
	}, "min.insync.replicas=1")
}

func TestNewNodeSkipsADamagedSnapshotOfAnother(t *testing.T) {
	t.Parallel()
	inCluster(t, func(_ *testing.T, c *cluster) {
		c.stop(1) // so that it does not lead
		c.start(1)
		for file := range c.world(1).metadataFiles() {
			if strings.HasSuffix(file, ".checkpoint") {
				c.world(1).damageFile(file, "flipped", nil)
			}
		}
		c.own[4] = brokerOnly
		c.start(4)
	})
}
