package broker

import (
	"encoding/binary"
	"hash/crc32"
	"maps"
	"path/filepath"
	"strings"
	"testing"

	"ottla/internal/datadir"
	"ottla/internal/metadata"
	"ottla/internal/record"
	"ottla/internal/vfs"
)

const (
	metadataSegment = "/data/__cluster_metadata-0/00000000000000000000.log"
	quorumStatePath = "/data/__cluster_metadata-0/quorum-state"
	ordersSegment   = "/data/orders-1/00000000000000000000.log"
)

// replacing returns a change of a file. The old content takes the place of a leading "…".
func replacing(name, content string) func(*world) {
	return func(w *world) {
		rest, appends := strings.CutPrefix(content, "…")
		if appends {
			rest = w.files()[name] + rest
		}
		w.must(vfs.WriteFileAtomic(w.mem, name, []byte(rest), 0o644))
	}
}

// recording returns a change that appends a record to the metadata log.
func recording(m metadata.Message) func(*world) {
	return func(w *world) {
		b := record.NewBuilder(w.nextMetadataBatch())
		b.Append(1, nil, metadata.AppendValue(nil, m))
		w.appendMetadata(b.Build())
	}
}

func recordVoter7(w *world) {
	voters := metadata.VotersRecord{Voters: []metadata.Voter{{VoterID: 7, VoterDirectoryID: metadata.UUID{7}}}}
	w.appendMetadata(record.ControlBatch(w.nextMetadataBatch(), 1, record.ControlKRaftVoters, voters.AppendTo(nil, 0)))
}

func (w *world) nextMetadataBatch() record.BuilderOptions {
	in, _ := inspectDirs(w, w.mem)
	return record.BuilderOptions{BaseOffset: in.EndOffset, LeaderEpoch: in.Epoch}
}

func (w *world) appendMetadata(b record.Batch, err error) {
	w.must(err)
	replacing(metadataSegment, "…"+string(b))(w)
}

// oldMessage has an empty key and value.
func oldMessage(magic byte) string {
	body := append([]byte{magic}, make([]byte, 9+8*magic)...)
	head := binary.BigEndian.AppendUint32(make([]byte, 8), uint32(4+len(body)))
	return string(binary.BigEndian.AppendUint32(head, crc32.ChecksumIEEE(body))) + string(body)
}

var tierOrders = recording(&metadata.ConfigRecord{ResourceType: 2, ResourceName: "orders", Name: "remote.storage.enable", Value: new("TRUE")})

// checkStopped runs the check of `ottla storage check`.
func (w *world) checkStopped() *datadir.Check {
	dirs := datadir.Survey(w.mem, []string{"/data"})
	c := &datadir.Check{FS: w.mem, Codecs: record.NewCodecs(), Dirs: dirs, MetadataDir: &dirs[0], NodeID: 1}
	w.must(c.Run(w.Context()))
	return c
}

func (w *world) wantRefusal(want string, set ...string) {
	w.Helper()
	before := w.files()
	if err := w.checkStart(set...); want != "locked" && (err == nil || !strings.Contains(err.Error(), want)) {
		w.Errorf("the check of a start found %v, want %q", err, want)
	}
	if _, err := w.tryStart(set...); err == nil || !strings.Contains(err.Error(), want) {
		w.Errorf("the start ended with %v, want %q", err, want)
	}
	if !maps.Equal(before, w.files()) {
		w.Error("the refused start changed the log dirs")
	}
}

var onlyBroker = []string{"process.roles=broker", "controller.listener.names=CONTROLLER", "controller.quorum.bootstrap.servers=127.0.0.1:9093"}

func TestRefusedTakeoverChangesNothing(t *testing.T) {
	t.Parallel()
	static := func(leader, voters string) func(*world) {
		return replacing(quorumStatePath, `{"leaderId":`+leader+`,"leaderEpoch":2,"votedId":-1,"currentVoters":[`+voters+`],"data_version":0}`)
	}
	for name, c := range map[string]struct {
		kind   string
		change func(*world)
		want   string
	}{
		"ZooKeeper":                {"stopped", recording(&metadata.ZkMigrationStateRecord{ZkMigrationState: 1}), "ZooKeeper"},
		"another log dir":          {"stopped", recording(&metadata.RegisterBrokerRecord{BrokerID: 1, LogDirs: []metadata.UUID{{9}}}), "another log dir"},
		"an unknown feature":       {"stopped", recording(&metadata.FeatureLevelRecord{Name: "new.version", FeatureLevel: 1}), "new.version"},
		"tiered storage":           {"stopped", tierOrders, "orders has tiered storage"},
		"tiered, amid an election": {"killed", func(w *world) { tierOrders(w); static("-1", `{"voterId":1}`)(w) }, "tiered"},
		"tiered, after a way back": {"stopped", func(w *world) { tierOrders(w); replacing("/data/.ottla_reserve", "")(w) }, "tiered"},
		"magic 0":                  {"stopped", replacing(ordersSegment, oldMessage(0)), ordersSegment},
		"magic 1 after magic 2":    {"killed", replacing(ordersSegment, "…"+oldMessage(1)), ordersSegment},
		"damaged groups":           {"stopped", replacing("/data/__consumer_offsets-0/00000000000000000000.log", strings.Repeat("x", 200)), "storage verify"},
		"a damaged quorum-state":   {"stopped", replacing(quorumStatePath, "{"), "from a backup"},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, w *world) {
				w.copyIn(filepath.Join(kafkaDir, c.kind))
				c.change(w)
				if found := w.checkStopped().Problems; len(found) != 1 || !strings.Contains(found[0].Error(), c.want) {
					t.Errorf("the check found %v, want %q", found, c.want)
				}
				w.wantRefusal(c.want)
				w.wantRefusal("", onlyBroker...)
			})
		})
	}
}

func TestBrokerOfStaticVotersDoesNotElectItself(t *testing.T) {
	t.Parallel()
	for _, voters := range []string{"", `{"voterId":7}`} {
		bubble(t, func(_ *testing.T, w *world) {
			w.copyIn(filepath.Join(kafkaDir, "killed"))
			replacing(quorumStatePath, `{"leaderId":7,"leaderEpoch":2,"votedId":-1,"currentVoters":[`+voters+`],"data_version":0}`)(w)
			w.wantRefusal("process.roles=broker")
		})
	}
}

func TestRefusedRestartChangesNothing(t *testing.T) {
	t.Parallel()
	bubble(t, func(_ *testing.T, w *world) {
		const dirs = "log.dirs=/data,/more"
		w.close(w.start(dirs))
		lock, err := w.mem.Lock("/more/.lock")
		w.must(err)
		w.wantRefusal("locked", dirs)
		w.must(lock.Close())
		replacing(quorumStatePath, "{")(w)
		w.wantRefusal("quorum-state", dirs)
	})
}

// Zeros look like magic 0, but are a torn tail. What only prevents a takeover does not
// stop a node that has served the folder.
func TestServedFolderIsServedAgain(t *testing.T) {
	t.Parallel()
	for _, reserve := range []string{"ottla.disk.reserve.bytes=0", "ottla.disk.reserve.bytes=4096"} {
		bubble(t, func(t *testing.T, w *world) {
			w.copyIn(filepath.Join(kafkaDir, "killed"))
			replacing(ordersSegment, "…"+strings.Repeat("\x00", 100))(w)
			w.close(w.start(reserve))
			state := w.files()[quorumStatePath]
			if !strings.Contains(state, `"leaderId":1,`) {
				t.Errorf("Kafka would campaign in the epoch that this node led: %s", state)
			}
			_, afterLeader, _ := strings.Cut(state, `"leaderId":1,`)
			replacing(quorumStatePath, `{"leaderId":-1,`+afterLeader)(w) // as earlier releases wrote it
			tierOrders(w)
			recording(&metadata.FeatureLevelRecord{Name: "new.version", FeatureLevel: 1})(w)
			for range 2 {
				if c := w.checkStopped(); len(c.Problems) > 0 || len(c.Tolerated) != 2 {
					t.Errorf("problems %v, tolerated %v", c.Problems, c.Tolerated)
				}
				w.close(w.start(reserve))
			}
		})
	}
}
