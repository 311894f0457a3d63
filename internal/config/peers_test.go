package config

import (
	"strings"
	"testing"
)

func TestWhatAPeerPauses(t *testing.T) {
	holder := PeerSetting{Broker: 2, Name: "log.retention.hours", Value: "720", Holders: []int32{2}}
	empty := PeerSetting{Broker: 2, Name: holder.Name, Value: holder.Value}
	offsets := PeerSetting{Broker: 2, Name: OffsetsRetention, Value: "99999", Holders: []int32{2}}
	coordinator := offsets
	coordinator.HasOffsets = true
	const never = "never"
	for name, c := range map[string]struct {
		agreed, own string // the settings of two starts
		peer        PeerSetting
		all, some   bool
	}{
		"an empty newcomer":              {agreed: "log.retention.hours=72", own: "log.retention.hours=72", peer: empty},
		"a newcomer with replicas":       {agreed: "log.retention.hours=72", own: "log.retention.hours=72", peer: holder, some: true},
		"a longer retention than agreed": {agreed: "log.retention.ms=5", own: "log.retention.hours=72", peer: empty},
		"a typo":                         {agreed: "log.retention.hours=720", own: "log.retention.hours=72", peer: holder, all: true},
		"a new machine":                  {agreed: never, peer: holder, all: true},
		"a new machine after a drain":    {agreed: never, peer: empty, all: true},
		"no replica of the offsets":      {peer: offsets},
		"a replica of the offsets":       {peer: coordinator, all: true},
	} {
		static := mustLoad(t, c.own)
		b := static
		if c.agreed != never {
			last := mustLoad(t, c.agreed)
			b = b.WithAgreed(last.Beside(nil, last).Agreed())
		}
		b = b.Beside([]PeerSetting{c.peer}, static)
		if all := b.Paused(deletionOf(c.peer.Name).brokerKey); all != c.all || len(b.Disputes()) > 0 != c.some {
			t.Errorf("%s: all topics pause: %t; disputes: %v", name, all, b.Disputes())
		}
		if c.all && !strings.Contains(b.Findings()[0].Remedy, "ottla broker remove") {
			t.Errorf("%s: %v", name, b.Findings())
		}
	}
}

func TestDynamicConfigMakesNoAgreement(t *testing.T) {
	static := mustLoad(t, "")
	b, _ := static.With(nil, map[string]string{"log.retention.ms": "-1"})
	b = b.Beside([]PeerSetting{{Broker: 2, Name: "log.retention.hours", Value: "-1"}}, static)
	if b, _ = b.With(nil, nil); !b.Paused("log.retention.ms") {
		t.Error("the default deletes once the dynamic config is gone")
	}
}
