package client

import (
	"fmt"
	"testing"

	"ottla/internal/protocol"
)

func TestPlanOfAnUncleanElection(t *testing.T) {
	type ends = protocol.LogEnds
	at := func(offset int64) protocol.LogEnd { return protocol.LogEnd{LastEpoch: 4, Offset: offset} }
	damaged := protocol.LogEnd{LastEpoch: 4, Offset: 99, Doubt: &protocol.LogDoubt{LastEpoch: 4, Offset: 100, Complete: true}}
	gone := protocol.LogEnd{LastEpoch: -1, Offset: protocol.LogIsGone, Doubt: &protocol.LogDoubt{LastEpoch: -1}}
	all, two := []int32{1, 2, 3}, []int32{1, 2}
	for _, row := range []struct {
		name            string
		running, online []int32
		ends            ends
		want            string
	}{
		{"all have told", all, all, ends{1: at(5), 2: at(7), 3: at(6)}, "2 from 7: 0 offsets, unknown false"},
		{"one is away", two, two, ends{1: at(5), 2: at(7)}, "2 from 7: 0 offsets, unknown true"},
		{"the longest is damaged", two, two, ends{1: at(20), 2: damaged}, "2 from 99: 1 offsets, unknown true"},
		{"the damage is covered", two, two, ends{1: at(100), 2: damaged}, "1 from 100: 0 offsets, unknown false"},
		{"the longest may not lead", all, []int32{1, 3}, ends{1: at(20), 2: damaged, 3: at(1)}, "1 from 20: 80 offsets, unknown false"},
		{"the logs are gone", two, two, ends{1: gone, 2: gone}, "1 empty from 0: 0 offsets, unknown true"},
		{"the disks are gone", two, nil, nil, "1 empty from 0: 0 offsets, unknown true"},
		{"Kafka does not tell", two, two, nil, "1"},
		{"none runs", nil, nil, nil, "-1"},
	} {
		e := Election{Candidate: -1}
		e.compare(all, row.running, row.online, row.ends)
		got := fmt.Sprint(e.Candidate)
		if e.Empty {
			got += " empty"
		}
		if l := e.Loss; l != nil && l.From != nil {
			got += fmt.Sprintf(" from %d: %d offsets, unknown %t", *l.From, l.Offsets, l.Unknown)
		}
		if got != row.want || len(e.Replicas) != len(all) {
			t.Errorf("%s: got %s, want %s", row.name, got, row.want)
		}
	}
}
