package protocol

import (
	"reflect"
	"testing"
	"time"
)

func TestBrokerStatusIsReadWholeOrNotAtAll(t *testing.T) {
	want := BrokerStatus{
		Full: true, Pauses: 3, Appended: 1 << 40, Flush: time.Millisecond, LongestFlush: time.Second, Probe: time.Microsecond, MetadataLag: time.Minute,
		Followers: []FollowerWait{{2, 0}, {3, time.Second}}, Senders: []int32{4, 5},
	}
	value := want.AppendTo(nil)
	if got, ok := ParseBrokerStatus(append(value, "a later field"...)); !ok || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %t", got, ok)
	}
	for n := range value {
		if _, ok := ParseBrokerStatus(value[:n]); ok {
			t.Errorf("%d of %d bytes are read", n, len(value))
		}
	}
	extreme := BrokerStatus{Flush: time.Nanosecond, LongestFlush: 1000 * time.Hour}
	if got, _ := ParseBrokerStatus(extreme.AppendTo(nil)); got.Flush <= 0 || got.LongestFlush < time.Minute {
		t.Errorf("got %+v", got)
	}
}
