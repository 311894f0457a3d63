package sites

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/mirror/link"
)

func TestWhatAFailoverOrAnUndoSaves(t *testing.T) {
	const nothing, refused = "nothing", "refused"
	for name, c := range map[string]struct {
		logs       logs
		partitions int
		before     map[int32]int64
		want       string
	}{
		"it ends at the cut":        {logs{{0, 4}}, 1, nil, nothing},
		"it ends before the cut":    {logs{{0, 3}}, 1, nil, nothing},
		"it has more":               {logs{{0, 6}}, 1, nil, "4 5"},
		"a partition without a cut": {logs{{0, 3}, {0, 1}}, 2, nil, "0"},
		"the source lacks the past": {logs{{0, 4}}, 1, map[int32]int64{0: 2}, "0 1"},
		"an end is not known":       {logs{{0, 4}}, 2, nil, refused},
	} {
		_, ends := c.logs.listed()
		saved, err := toSave([]kmsg.MetadataResponseTopic{described(c.partitions)}, ends, map[string]link.Truncation{"t": {Cuts: []link.Cut{{Offset: 4}}, SaveBefore: c.before}})
		got := nothing
		if err != nil {
			got = refused
		} else if len(saved) > 0 {
			got = c.logs.saved(saved[0])
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestOnlyCommittedTransactionsAreSaved(t *testing.T) {
	markers := map[producerIn][]marker{{0, 7}: {{2, true}, {4, false}, {6, true}}}
	for _, c := range []struct {
		partition        int32
		producer, offset int64
		want             bool
	}{{0, 7, 1, true}, {0, 7, 3, false}, {0, 7, 5, true}, {0, 7, 7, false}, {0, 8, 1, false}, {1, 7, 1, false}} {
		if committed(markers, &kgo.Record{Partition: c.partition, ProducerID: c.producer, Offset: c.offset}) != c.want {
			t.Errorf("wrong for %+v", c)
		}
	}
}
