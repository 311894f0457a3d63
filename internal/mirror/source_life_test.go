package mirror

import (
	"testing"
	"time"

	"ottla/internal/config"
	"ottla/internal/service"
)

func TestOldClientIsReplacedOutsideATakeover(t *testing.T) {
	var now time.Duration
	host := service.Host{Config: func() *config.Broker { return new(config.Broker) }, Elapsed: func() time.Duration { return now }}
	m := &mirror{Service: &Service{host: host}}
	connect := func(phase config.MirrorPhase) *source {
		v := topicView(t, phase, note{})
		v.From = []string{"source:9092"}
		src, err := m.connect(v)
		if err != nil {
			t.Fatal(err)
		}
		return src
	}
	first := connect(config.Mirroring)
	now = sourceLife
	if connect(config.Promoting) != first {
		t.Error("a promotion has lost its client")
	}
	second := connect(config.Mirroring)
	defer second.close()
	if second == first || connect(config.Mirroring) != second {
		t.Error("the old client is not replaced once")
	}
}
