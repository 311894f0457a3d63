package broker

import (
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/record"
)

// The files in which kafka-storage puts the first records, up to Kafka 4.3 and since.
const (
	bootstrapCheckpoint = "/data/bootstrap.checkpoint"
	firstCheckpoint     = kafkaFolder + "/00000000000000000000-0000000000.checkpoint"
)

// format writes what kafka-storage does. The first records have an ACL, which cannot be applied twice.
func (k *kafkaQuorum) format(file string, level int16, ids ...int32) {
	k.acls = 1
	for _, id := range ids {
		f := &kafkaFile{k: k}
		f.control(record.ControlSnapshotHeader, (&metadata.SnapshotHeaderRecord{}).AppendTo(nil, 0))
		f.data(&metadata.FeatureLevelRecord{Name: metadata.FeatureMetadataVersion, FeatureLevel: level}, &metadata.AccessControlEntryRecord{ID: metadata.UUID{99}})
		f.control(record.ControlSnapshotFooter, (&metadata.SnapshotFooterRecord{}).AppendTo(nil, 0))
		f.appendTo(k.world(id), file)
	}
}

func TestFormattedVotersKeepTheirKRaftVersion(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		file   string
		static bool
	}{"4.3 static": {bootstrapCheckpoint, true}, "4.4 static": {firstCheckpoint, true}, "4.4 dynamic": {firstCheckpoint, false}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				k := newKafkaQuorum(t, c.static)
				k.format(c.file, 30, 1, 2, 3)
				k.start(1, 2, 3)
				k.wantServed("first")
				k.killAll()
				k.start(1, 2, 3)
				k.wantServed("second")
			})
		})
	}
}

func TestFormattedDedicatedControllerStaysStatic(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		k := withDedicatedController(t, 30)
		k.killAll()
		k.start(1, 2)
		k.connect(2).mustCreate("t", 1)
		for id, n := range k.nodes {
			if version := n.quorum.KRaftVersion(); version != 0 {
				t.Errorf("node %d has kraft.version %d", id, version)
			}
		}
	})
}

// Kafka 4.4 keeps the snapshot 0-0 beside a log that has the same records.
func TestFirstRecordsOfKafkaAreNoState(t *testing.T) {
	t.Parallel()
	afterKafka(t, func(_ *testing.T, k *kafkaQuorum) {
		k.run(noSnapshots)
		committed := k.acls
		k.format(firstCheckpoint, 30, 1, 2, 3)
		k.acls = committed
		k.start(1, 2, 3)
		k.wantServed("adopted")
	})
}

// withDedicatedController starts the controller 1 and the broker 2 on folders that Kafka formatted.
func withDedicatedController(t *testing.T, level int16, set ...string) *kafkaQuorum {
	k := newKafkaQuorum(t, true)
	k.set = append(k.set, "controller.quorum.voters=1@n1:9093", "controller.listener.names=CONTROLLER")
	k.own[1] = []string{"process.roles=controller", "listeners=CONTROLLER://:9093"}
	k.own[2] = append([]string{"process.roles=broker", "listeners=PLAINTEXT://:9092"}, set...)
	k.format(firstCheckpoint, level, 1, 2)
	k.start(1, 2)
	return k
}

func TestCordonNeedsItsLevel(t *testing.T) {
	t.Parallel()
	for level, want := range map[int16]protocol.Code{29: protocol.InvalidConfig, 30: protocol.None} {
		synctest.Test(t, func(t *testing.T) {
			c := withDedicatedController(t, level, "cordoned.log.dirs=/data").connect(2)
			dirs := ask[*kmsg.DescribeLogDirsResponse](c, 5, kmsg.NewPtrDescribeLogDirsRequest()).Dirs
			got := c.alter(kmsg.ConfigResourceTypeBroker, "2", "cordoned.log.dirs", "*")
			if got != want || dirs[0].IsCordoned != (want == protocol.None) {
				t.Errorf("level %d: a cordon gets %v, and the configured one shows: %t", level, got, dirs[0].IsCordoned)
			}
		})
	}
}

// kafka-storage writes kraft.version 1 without voters for a node that is to join a dynamic quorum.
func TestFormattedWithoutInitialControllersJoins(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		k := newKafkaQuorum(t, false)
		k.voters.Voters = k.voters.Voters[:2]
		k.format(firstCheckpoint, 30, 1, 2)
		f := &kafkaFile{k: k}
		f.add(func(b *record.Builder) {
			b.AppendControl(1, record.ControlSnapshotHeader, (&metadata.SnapshotHeaderRecord{}).AppendTo(nil, 0))
			b.AppendControl(1, record.ControlKRaftVersion, (&metadata.KRaftVersionRecord{KRaftVersion: 1}).AppendTo(nil, 0))
		})
		f.data(&metadata.FeatureLevelRecord{Name: metadata.FeatureMetadataVersion, FeatureLevel: 30})
		f.control(record.ControlSnapshotFooter, (&metadata.SnapshotFooterRecord{}).AppendTo(nil, 0))
		f.appendTo(k.world(3), firstCheckpoint)
		k.start(1, 2, 3)
		k.wantServed("joined")
	})
}
