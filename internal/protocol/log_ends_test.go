package protocol

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestLogEndsBesideOtherTags(t *testing.T) {
	want := []LogEnd{{[16]byte{1}, 2, 3, -1, 5}, {[16]byte{6}, 7, 8, 9, 1 << 40}}
	req := kmsg.BrokerHeartbeatRequest{Version: 2, OfflineLogDirs: [][16]byte{{1}}}
	req.UnknownTags.Set(LogEndsTag, AppendLogEnds(nil, want))
	body := req.AppendTo(nil)
	if value, _ := HeartbeatTag(body, LogEndsTag); !slices.Equal(ParseLogEnds(append(value, 0)), want) {
		t.Errorf("got %v", ParseLogEnds(value))
	}
	for n := range body {
		if _, found := HeartbeatTag(body[:n], LogEndsTag); found {
			t.Errorf("found in %d of %d bytes", n, len(body))
		}
	}
}
