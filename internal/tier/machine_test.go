package tier

import (
	"reflect"
	"testing"

	"ottla/internal/config"
	"ottla/internal/coordinator"
	"ottla/internal/metadata"
	"ottla/internal/tier/extent"
)

const leaderEpoch = 3

var someKey = extent.Key{TopicID: metadata.UUID{1}}

// catalogRig is a machine with one tiered topic, and the records that it has applied.
type catalogRig struct {
	*testing.T
	m   *machine
	img *metadata.Image
	log []coordinator.Record
}

func newCatalogRig(t *testing.T) *catalogRig {
	p := metadata.NewPartitionRecord()
	p.TopicID, p.PartitionID, p.LeaderEpoch, p.PartitionEpoch = someKey.TopicID, 0, leaderEpoch, leaderEpoch
	p.Leader, p.Replicas, p.ISR, p.Directories = 1, []int32{1}, []int32{1}, make([]metadata.UUID, 1)
	img, _, err := metadata.Empty().Apply([]metadata.Message{
		&metadata.TopicRecord{Name: "t", TopicID: someKey.TopicID}, p,
		&metadata.ConfigRecord{ResourceType: metadata.ResourceTopic, ResourceName: "t", Name: config.RemoteEnable, Value: new("true")},
	}, 2, 1)
	if err != nil {
		t.Fatal(err)
	}
	return &catalogRig{T: t, m: newMachine(0), img: img}
}

func (r *catalogRig) apply(records ...coordinator.Record) {
	r.Helper()
	for _, record := range records {
		if err := r.m.Apply(record, coordinator.Origin{}); err != nil {
			r.Fatal(err)
		}
	}
	r.log = append(r.log, records...)
}

func (r *catalogRig) ask(o op, epoch int32, head *extent.Head) *extent.Head {
	r.Helper()
	heads, records := r.m.decide(r.img, request{op: o, items: []item{{someKey, epoch}}, head: head})
	r.apply(records...)
	return heads[0]
}

// claimed returns the head of a first claim.
func (r *catalogRig) claimed() *extent.Head {
	r.apply(valueRecord(markerValue, []byte("marker")))
	return r.ask(opClaim, leaderEpoch, nil)
}

func successor(h *extent.Head) *extent.Head {
	next := *h
	next.Version, next.Start, next.End = h.Version+1, h.End+10, h.End+10
	return &next
}

func TestOnlyTheKnownLeaderClaims(t *testing.T) {
	r := newCatalogRig(t)
	if h := r.ask(opClaim, leaderEpoch, nil); h != nil {
		t.Errorf("a catalog that has not seen the bucket gives %+v", h)
	}
	if h := r.claimed(); h == nil || h.Claim != 1 || h.Topic != "t" {
		t.Errorf("the first claim gives %+v", h)
	}
	for _, epoch := range []int32{leaderEpoch - 1, leaderEpoch + 1} {
		if h := r.ask(opClaim, epoch, nil); h != nil {
			t.Errorf("epoch %d gets %+v", epoch, h)
		}
	}
}

func TestClaimFencesEarlierCommits(t *testing.T) {
	r := newCatalogRig(t)
	committed := successor(r.claimed())
	if r.ask(opCommit, 0, committed) == nil || r.ask(opCommit, 0, committed) != nil {
		t.Fatal("a commit must succeed once")
	}
	second := r.ask(opClaim, leaderEpoch, nil)
	if second.End != committed.End {
		t.Errorf("the second claim gives %+v", second)
	}
	stale := successor(second)
	stale.Claim = committed.Claim
	if r.ask(opCommit, 0, successor(committed)) != nil || r.ask(opCommit, 0, stale) != nil {
		t.Error("the first claim commits after the second")
	}
	if r.ask(opCommit, 0, successor(second)) == nil {
		t.Error("the second claim cannot commit")
	}
}

func TestDeletedTopicIsRetiredAlsoAfterALoad(t *testing.T) {
	r := newCatalogRig(t)
	head := r.claimed()
	r.apply(r.m.TopicsChanged(coordinator.Moment{}, []metadata.TopicDelta{{Old: r.img.TopicByName("t")}}).Records...)
	loaded := newCatalogRig(t)
	loaded.apply(r.log...)
	if !reflect.DeepEqual(loaded.m, r.m) {
		t.Errorf("loaded %+v, want %+v", loaded.m, r.m)
	}
	if h := loaded.ask(opHead, 0, nil); !h.Retired || loaded.ask(opCommit, 0, successor(head)) != nil {
		t.Errorf("the head is %+v, or its leader still commits", h)
	}
}
