package broker

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/backup/point"
	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/testkit/race"
	"ottla/internal/vfs"
)

const ofBroker, ofTopic = kmsg.ConfigResourceTypeBroker, kmsg.ConfigResourceTypeTopic

func (c *client) deleteConfig(kind kmsg.ConfigResourceType, resource, name string) protocol.Code {
	req := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kind, ResourceName: resource,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Op: kmsg.IncrementalAlterConfigOpDelete}},
	}}}
	return protocol.Code(ask[*kmsg.IncrementalAlterConfigsResponse](c, 1, req).Resources[0].ErrorCode)
}

func (c *client) replaceConfigs(kind kmsg.ConfigResourceType, resource, name, value string) protocol.Code {
	req := &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{
		ResourceType: kind, ResourceName: resource, Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: name, Value: &value}},
	}}}
	return protocol.Code(ask[*kmsg.AlterConfigsResponse](c, 2, req).Resources[0].ErrorCode)
}

func TestMistypedLogDir(t *testing.T) {
	t.Parallel()
	const key = "cordoned.log.dirs"
	withTiering(t, 3, func(t *testing.T, r *tierRig) {
		r.alter(ofBroker, "", "log.retention.ms", "-1")
		r.place("t", 1, 2, 3)
		r.send(1)
		for _, asked := range []int32{1, 2} {
			wantCode(t, "alter", int16(r.to(asked).alter(ofBroker, "2", key, "/typo")), protocol.InvalidRequest)
			wantCode(t, "replace", int16(r.to(asked).replaceConfigs(ofBroker, "2", key, "/typo")), protocol.InvalidRequest)
		}
		wantCode(t, "the id 02", int16(r.to(1).alter(ofBroker, "02", "log.retention.ms", "-1")), protocol.InvalidRequest)
		r.stop(2)
		r.alter(ofBroker, "2", key, "/typo")
		r.start(2)
		r.wantStart(0)
		r.awaitWarning(2, "ottla config broker 2 --delete "+key)
		r.alter(ofBroker, "2", "max.connections", "100")
		r.to(2).deleteConfig(ofBroker, "2", key)
		r.awaitNoWarnings()
	}, "log.retention.ms=3000")
}

func TestMissingRetentionSetting(t *testing.T) {
	t.Parallel()
	withTiering(t, 1, func(_ *testing.T, r *tierRig) {
		restart := func(set ...string) {
			r.own[1] = set
			r.restart(1)
		}
		restart("log.retention.hours=-1")
		r.place("t", 1)
		r.put("k", "old", 1)
		for range 2 {
			restart()
			r.wantStart(0)
			r.awaitWarning(1, "pauses retention by time: an earlier start had log.retention.hours=-1")
		}
		restart("log.retention.hours=168", "log.retention.ms=-1")
		restart("log.retention.hours=168")
		r.wantStart(0)
		restart("log.retention.ms=604800000", "log.retention.days=30")
		r.wantStart(0)
		r.awaitWarning(1, "is log.retention.hours=720 meant?")
		restart()
		r.alter(ofBroker, "", config.RetentionConfirm, "1")
		r.awaitNoWarnings()
		r.wantStart(1)
	})
}

func TestNewDiskLacksTheSettingOfItsPeers(t *testing.T) {
	t.Parallel()
	inCluster(t, func(_ *testing.T, c *cluster) {
		c.place("t", 1, 2, 3)
		(&tierRig{cluster: c, conns: map[*Node]*client{}}).put("k", "old", 1)
		c.set = append(c.set, "log.retention.hours=168")
		c.stop(3)
		c.setDisk(3, vfs.NewMem())
		c.start(3)
		c.wantStart(0)
		c.awaitWarning(3, "broker 1 has log.retention.hours=-1")
		for _, id := range []int32{1, 2} {
			c.stop(id)
			c.start(id)
		}
		c.connect(3).alter(ofBroker, "", config.RetentionConfirm, "1")
		c.awaitNoWarnings()
		c.wantStart(1)
		if got := c.nodes[3].storage.Log("t", 0).Config().RetentionMs; got < 0 {
			c.Error("the pause has not ended on broker 3")
		}
	}, append([]string{"log.retention.hours=-1"}, oftenExpiring...)...)
}

func TestMissingBackupSetting(t *testing.T) {
	t.Parallel()
	withTiering(t, 1, func(t *testing.T, r *tierRig) {
		r.own[1] = []string{"ottla.backup.enable=true"}
		r.restart(1)
		r.create()
		r.awaitPoint()
		r.restart(1)
		r.awaitPoint()
		r.own[1] = nil
		r.restart(1)
		r.awaitWarning(1, "pauses the expiry of restore points")
		elapse(time.Minute)
		if len(point.BySeries(r.points())) < 2 {
			t.Fatal("points are deleted")
		}
		r.wantIntact()
		r.own[1] = []string{"ottla.backup.enable=false"}
		r.restart(1)
		r.await("one series", func() bool { return len(point.BySeries(r.points())) == 1 })
	}, "ottla.backup.retention.ms=5000", "ottla.backup.interval.ms=1000")
}

func TestOffsetsTopicLosesItsPolicy(t *testing.T) {
	t.Parallel()
	const offsets = "__consumer_offsets"
	withTiering(t, 1, func(t *testing.T, r *tierRig) {
		r.place("t", 1)
		r.to(1).findCoordinator("g")
		r.to(1).commit("g", "t", 7)
		r.to(1).replaceConfigs(ofTopic, offsets, "segment.ms", "1000")
		r.awaitWarning(1, "--set cleanup.policy=compact")
		letExpire()
		r.restart(1)
		if got := r.to(1).committed("g", "t"); got != 7 {
			t.Errorf("the committed offset is %d", got)
		}
		r.alter(ofTopic, offsets, "cleanup.policy", "compact")
		r.awaitNoWarnings()
	}, "log.retention.ms=3000")
}

func TestOutdatedBrokerDeletesNothing(t *testing.T) {
	t.Parallel()
	withTiering(t, 3, func(_ *testing.T, r *tierRig) {
		r.place("t", 1, 2, 3)
		r.send(1)
		r.net.Cut("n9", "n3")
		r.to(1).alter(ofTopic, "t", "retention.ms", "-1")
		r.awaitWarning(3, "may lack the newest configs")
		r.wantStart(0)
		r.net.HealAll()
		r.awaitNoWarnings()
	}, "log.retention.ms=10000")
}

// effective returns the value in force of each key of a broker, and of the topic t.
func effective(n *Node) map[string]string {
	values, cfg, img := map[string]string{}, n.Config(), n.controller.Image()
	for _, k := range config.Keys(config.ScopeBroker) {
		values[k.Name], _, _ = cfg.Value(k.Name)
	}
	stored := config.DynamicValues{
		PerNode: img.Configs(metadata.ResourceBroker, fmt.Sprint(n.static.NodeID)), ClusterWide: img.Configs(metadata.ResourceBroker, ""),
	}
	for _, e := range cfg.DescribeTopic(img.Configs(metadata.ResourceTopic, "t"), stored) {
		if e.Value != nil {
			values["t:"+e.Name] = *e.Value
		}
	}
	topic := n.storage.Log("t", 0).Config() // what the log acts on
	values["t:retention.ms"], values["t:segment.bytes"] = fmt.Sprint(topic.RetentionMs), fmt.Sprint(topic.SegmentBytes)
	return values
}

// synonyms returns the names in the result of effective that a key may change.
func synonyms(k config.Key) []string {
	switch {
	case k.Name == "internal.segment.bytes":
		return []string{"t:" + k.Name, "t:segment.bytes"}
	case k.Scope == config.ScopeTopic:
		return []string{"t:" + k.Name}
	}
	names := []string{k.Name}
	for _, topic := range config.Keys(config.ScopeTopic) {
		if slices.ContainsFunc(topic.BrokerSynonyms, func(s config.Synonym) bool { return s.Name == k.Name }) {
			names = append(names, "t:"+topic.Name)
			for _, s := range topic.BrokerSynonyms {
				names = append(names, s.Name)
			}
		}
	}
	return names
}

// configChange is a value of a key at one level.
type configChange struct {
	key             config.Key
	kind            kmsg.ConfigResourceType
	resource, value string
}

// wrongChanges returns values for each dynamic key at each level, in a random order.
func wrongChanges(random *rand.Rand) (all []configChange) {
	for _, k := range slices.Concat(config.Keys(config.ScopeBroker), config.Keys(config.ScopeTopic), config.Keys(config.ScopeGroup)) {
		values := []string{"/typo", []string{"", "-7", "0", "1", "9223372036854775807", "a,,b"}[random.IntN(6)]}
		switch {
		case strings.Contains(k.Name, "compaction.lag"):
			values = append(values, "5", "500", "50000", "5000000")
		case strings.HasPrefix(k.Name, "max.connection"):
			values[1] = "-7" // a low limit is valid, and would lock the test out
		}
		for _, value := range values {
			switch {
			case k.Scope == config.ScopeTopic:
				all = append(all, configChange{k, ofTopic, "t", value})
			case k.Scope == config.ScopeGroup:
				all = append(all, configChange{k, kmsg.ConfigResourceTypeGroupConfig, "g", value})
			case k.Dynamic != config.ReadOnly:
				all = append(all, configChange{k, ofBroker, "", value}, configChange{k, ofBroker, "2", value})
			}
		}
	}
	random.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all
}

// TestWrongConfigAffectsOnlyItself sends the changes to the broker, to another one, and past both
// to the controller. Accepted values stay, so that later ones conflict with them.
func TestWrongConfigAffectsOnlyItself(t *testing.T) {
	t.Parallel()
	race.Skip(t)
	ignored := 0
	for seed := range uint64(3) {
		withTiering(t, 2, func(t *testing.T, r *tierRig) {
			r.own[2] = append(r.own[2], "log.cleaner.max.compaction.lag.ms=1000")
			r.restart(2)
			r.alter(ofBroker, "", "log.retention.ms", "-1")
			r.place("t", 1, 2)
			to := []*client{r.to(2), r.to(1), r.dial("n9:9093")}[seed]
			before := map[int32]map[string]string{1: effective(r.nodes[1]), 2: effective(r.nodes[2])}
			for _, c := range wrongChanges(rand.New(rand.NewPCG(seed, 0))) {
				var allowed []string
				waiting := r.nodes[2].Config().Ignored()
				if to.alter(c.kind, c.resource, c.key.Name, c.value) == protocol.None {
					allowed = synonyms(c.key)
					for _, stored := range waiting { // the change may end its conflict
						key, _ := config.Lookup(config.ScopeBroker, stored.Name)
						allowed = append(append(allowed, stored.Name), synonyms(key)...)
					}
				}
				if c.key.Name == config.TargetReplicas || c.key.Name == config.TargetMinISR {
					elapse(time.Second) // the controller removes a target that is reached
				}
				r.settle()
				synctest.Wait()
				ignored += len(r.nodes[2].Config().Ignored())
				for id, was := range before {
					before[id] = effective(r.nodes[id])
					for _, name := range slices.Sorted(maps.Keys(was)) {
						if is := before[id][name]; is != was[name] && !slices.Contains(allowed, name) {
							t.Fatalf("seed %d: %s=%s for %q changes %s on broker %d from %q to %q", seed, c.key.Name, c.value, c.resource, name, id, was[name], is)
						}
					}
				}
			}
		}, "default.replication.factor=2")
	}
	if ignored == 0 {
		t.Error("no wrong value was stored")
	}
}
