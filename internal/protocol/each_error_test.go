package protocol

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestEachError(t *testing.T) {
	resp := &kmsg.ShareFetchResponse{ErrorCode: -1, Topics: []kmsg.ShareFetchResponseTopic{{Partitions: []kmsg.ShareFetchResponseTopicPartition{
		{}, {ErrorCode: 1, AcknowledgeErrorCode: 2, AcknowledgeErrorMessage: new(" here")},
	}}}}
	var got []string
	EachError(resp, func(c Code, message string) { got = append(got, c.Name()+message) })
	if want := []string{"UNKNOWN_SERVER_ERROR", "OFFSET_OUT_OF_RANGE", "CORRUPT_MESSAGE here"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if n := testing.AllocsPerRun(10, func() { EachError(resp, func(Code, string) {}) }); n > 0 {
		t.Errorf("%v allocations", n)
	}
	for key := range int16(kmsg.MaxKey + 1) {
		if empty := kmsg.ResponseForKey(key); empty != nil {
			EachError(empty, func(c Code, _ string) { t.Errorf("an empty %T has the error %v", empty, c) })
		}
	}
}
