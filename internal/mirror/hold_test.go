package mirror

import (
	"testing"

	"ottla/internal/controller"
)

func TestTopicThatIsCopiedAnewKeepsWhatItHasFollowed(t *testing.T) {
	own := &ownSettings{
		Configs: map[string]string{"retention.ms": "1000", "retention.bytes": "-1", "flush.messages": "7"},
		Source:  map[string]string{"retention.ms": "1000", "retention.bytes": "5"},
	}
	var created controller.MirrorTopic
	own.giveTo(&created, map[string]string{"retention.ms": "2000", "retention.bytes": "6"}, nil)
	if got, want := encode(created.Configs), `{"flush.messages":"7","retention.bytes":"-1","retention.ms":"2000"}`; got != want {
		t.Errorf("the configs are %s, want %s", got, want)
	}
}
