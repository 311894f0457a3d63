package protocol

import (
	"reflect"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestLogEndsBesideOtherTags(t *testing.T) {
	want := []LogEnd{{[16]byte{1}, 2, 3, -1, 5, nil}, {[16]byte{6}, 7, 8, 9, 1 << 40, &LogDoubt{10, 1 << 41, true}}}
	req := kmsg.BrokerHeartbeatRequest{Version: 2, OfflineLogDirs: [][16]byte{{1}}}
	req.UnknownTags.Set(LogEndsTag, AppendLogEnds(nil, want))
	body := req.AppendTo(nil)
	value, _ := HeartbeatTag(body, LogEndsTag)
	doubts := AppendLogDoubts(nil, want)
	if got := ParseLogEnds(append(value, 0), append(doubts, 0)); !reflect.DeepEqual(got, want) {
		t.Errorf("got %v", got)
	}
	if got := ParseLogEnds(AppendLogEnds(nil, want[:1]), doubts); !reflect.DeepEqual(got, want[:1]) {
		t.Errorf("with a doubt that has no end: %v", got)
	}
	for n := range body {
		if _, found := HeartbeatTag(body[:n], LogEndsTag); found {
			t.Errorf("found in %d of %d bytes", n, len(body))
		}
	}
}

func TestUnknownLogIsLongerThanOneThatIsGone(t *testing.T) {
	ends := LogEnds{1: {LastEpoch: -1, Offset: LogIsGone}, 3: {Offset: 7}}
	if got := []int32{ends.Longest([]int32{1, 2}), ends.Longest([]int32{3, 2})}; !slices.Equal(got, []int32{2, 3}) {
		t.Errorf("got %v", got)
	}
}
