package client

import (
	"slices"
	"testing"

	"ottla/internal/config"
)

func TestDeletionOfATieredTopic(t *testing.T) {
	stored := func(Partition, int32) (storedPartition, error) {
		return storedPartition{start: 100, firstYoung: 100, localStart: 190, end: 200, localBytes: 1000}, nil
	}
	for change, want := range map[[2]string]int64{
		{config.RemoteEnable, "false"}: 90, {retentionBytes, "2000"}: 80, {"local.retention.bytes", "1"}: 0,
	} {
		configs := []Config{{Name: config.RemoteEnable, Value: new("true")}}
		topic := affectedTopic{leaders: map[int32]int32{0: 1}, maxAge: -1, maxBytes: -1}
		topic.tighten(defaultsChange{}.valuesOn(1, cleanupKeys, configs, ConfigChange{Set: map[string]string{change[0]: change[1]}}))
		if d := topic.deletion(stored); d.Records != want || d.Bytes != want*100 {
			t.Errorf("%v: got %+v, want %d records", change, d, want)
		}
	}
}

func TestManyDeletionsAreSummedUp(t *testing.T) {
	all := append(slices.Repeat(Deletions{{Topic: "t", Records: 2, Bytes: 512}}, 12), Deletion{Records: -1})
	want := []string{"2 more topics will lose up to 4 records (1.0 KiB)", "cannot tell how many records 1 more topic will lose"}
	if got := all.Lines()[10:]; !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}
