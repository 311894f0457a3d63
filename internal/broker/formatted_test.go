package broker

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/record"
	"ottla/internal/vfs"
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

// onStaticVoters runs a test with three voters that Kafka has formatted for controller.quorum.voters.
func onStaticVoters(t *testing.T, level int16, test func(t *testing.T, k *kafkaQuorum)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		k := newKafkaQuorum(t, true)
		k.format(bootstrapCheckpoint, level, 1, 2, 3)
		k.start(1, 2, 3)
		test(t, k)
	})
}

func (k *kafkaQuorum) replaceDisk(id int32) {
	k.kill(id)
	k.setDisk(id, vfs.NewMem())
	k.start(id)
}

// wantNeeded checks that voter 3 counts, also after a power loss.
func (k *kafkaQuorum) wantNeeded() {
	k.Helper()
	k.awaitWhole()
	k.awaitQuorum(1, "[1 2 3] []")
	k.powerOff(1, 2, 3)
	k.start(1, 3)
	k.static = false
	k.wantServed("healed")
}

func TestFormattedVoterWithANewDiskVotesAgain(t *testing.T) {
	onStaticVoters(t, 30, func(_ *testing.T, k *kafkaQuorum) {
		k.replaceDisk(3)
		k.wantNeeded()
	})
}

func TestAdoptedStaticVoterWithANewDiskVotesAgain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		k := newKafkaQuorum(t, true)
		k.run(uneven)
		k.start(1, 2, 3)
		k.replaceDisk(3)
		k.wantNeeded()
	})
}

func TestStaticVoterWaitsForALevelThatAllowsItsReturn(t *testing.T) {
	onStaticVoters(t, metadata.DynamicQuorumLevel-1, func(t *testing.T, k *kafkaQuorum) {
		k.replaceDisk(3)
		k.awaitLog(3, "Raise it with 'ottla cluster upgrade'")
		k.awaitQuorum(1, "[1 2] [3]")
		k.wantServed("static")
		req := kmsg.NewPtrUpdateFeaturesRequest()
		req.FeatureUpdates = []kmsg.UpdateFeaturesRequestFeatureUpdate{{Feature: metadata.FeatureMetadataVersion, MaxVersionLevel: metadata.DynamicQuorumLevel, UpgradeType: 1}}
		wantCode(t, "the upgrade", ask[*kmsg.UpdateFeaturesResponse](k.connect(1), 1, req).ErrorCode, protocol.None)
		k.wantNeeded()
	})
}

func TestTwinOfAStaticVoterChangesNothing(t *testing.T) {
	onStaticVoters(t, 30, func(_ *testing.T, k *kafkaQuorum) {
		k.own[4] = append([]string{fmt.Sprint("node.id=", k.others(k.active())[0])}, controllerOnly...)
		k.start(4)
		k.awaitLog(4, "another process runs as voter")
		k.kill(4)
		k.wantServed("static")
	})
}

// All lose power before one of the leader's writes, from the new kraft.version to the new voter.
func TestPowerLossWhileAStaticVoterReturns(t *testing.T) {
	t.Parallel()
	var crashes [][3]*vfs.Mem
	synctest.Test(t, func(t *testing.T) {
		k := newKafkaQuorum(t, true)
		k.format(bootstrapCheckpoint, 30, 1, 2, 3)
		k.start(1, 2, 3)
		k.kill(3)
		k.setDisk(3, vfs.NewMem())
		disks, joiner := [3]*vfs.Mem{k.world(1).mem, k.world(2).mem, k.world(3).mem}, k.world(3).log
		var mu sync.Mutex
		leader := k.world(k.active())
		leader.faults.Add(vfs.Rule{Op: vfs.OpSync, Path: kafkaFolder, Hook: func(vfs.Event) {
			mu.Lock()
			defer mu.Unlock()
			if !strings.Contains(joiner.String(), "is joining the quorum") {
				return
			}
			var left [3]*vfs.Mem
			for i, disk := range disks {
				left[i] = disk.CrashClone(vfs.CrashOptions{KeepProbability: float64((len(crashes) + i) % 2)})
			}
			crashes = append(crashes, left)
		}})
		k.start(3)
		k.awaitWhole()
	})
	if len(crashes) < 4 {
		t.Fatalf("only %d writes", len(crashes))
	}
	for _, disks := range crashes {
		synctest.Test(t, func(t *testing.T) {
			k := newKafkaQuorum(t, true)
			for i, disk := range disks {
				k.setDisk(int32(i+1), disk)
			}
			k.acls = 1
			k.start(1, 2, 3)
			k.wantNeeded()
		})
	}
}

func TestSingleStaticVoterGetsTwoMore(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		k := newKafkaQuorum(t, true)
		k.format(bootstrapCheckpoint, 30, 1)
		k.own[1] = []string{"controller.quorum.voters=1@n1:9093"}
		k.start(1)
		k.wantServed("alone")
		k.stop(1)
		delete(k.own, 1)
		k.start(1, 2, 3)
		k.wantNeeded()
	})
}
