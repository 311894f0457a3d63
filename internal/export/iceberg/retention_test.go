package iceberg

import (
	"encoding/json"
	"testing"
	"time"
)

func TestRetention(t *testing.T) {
	const age, least = `"history.expire.max-snapshot-age-ms"`, `"history.expire.min-snapshots-to-keep"`
	for name, c := range map[string]struct {
		step     time.Duration // between 2,000 snapshots
		settings string
		kept     int // -1: an error
	}{
		"a day of minutes":       {time.Minute, `{}`, 1500},
		"five days":              {time.Hour, `{}`, 121},
		"an hour in any case":    {2 * time.Second, `{}`, 1801},
		"the owner's long age":   {time.Minute, `{"properties":{` + age + `:"9223372036854775807"}}`, 2000},
		"the owner's short age":  {time.Minute, `{"properties":{` + age + `:"60000"}}`, 2},
		"the owner's count":      {time.Hour, `{"properties":{` + least + `:"1900"}}`, 1900},
		"the branch's own rules": {time.Minute, `{"properties":{` + age + `:"1"},"refs":{"main":{"snapshot-id":2000,"max-snapshot-age-ms":600000}}}`, 11},
		"a tag":                  {time.Hour, `{"refs":{"t":{"type":"tag","snapshot-id":9,"max-ref-age-ms":1}}}`, 122},
		"a branch":               {time.Hour, `{"refs":{"b":{"type":"branch","snapshot-id":9,"min-snapshots-to-keep":3}}}`, 124},
		"after a rollback":       {time.Hour, `{"current-snapshot-id":5,"refs":{"main":{"snapshot-id":5}}}`, 122},
		"a malformed age":        {time.Hour, `{"properties":{` + age + `:"30d"}}`, -1},
		"a hidden snapshot":      {time.Hour, `{"refs":{"t":{"type":"tag","snapshot-id":9999}}}`, -1},
		"hidden branches":        {time.Hour, `{"refs":null}`, -1},
	} {
		table := &Table{SnapshotID: 2000, Refs: map[string]Ref{mainBranch: {"snapshot-id": []byte("2000")}}}
		for id := int64(1); id <= 2000; id++ {
			table.Snapshots = append(table.Snapshots, &Snapshot{ID: id, Parent: id - 1, Sequence: id, TimestampMs: id * c.step.Milliseconds()})
		}
		if err := json.Unmarshal([]byte(c.settings), table); err != nil {
			t.Fatal(err)
		}
		expired, err := table.expired(time.UnixMilli(0).Add(2000 * c.step))
		if kept := 2000 - len(expired); (err != nil) != (c.kept < 0) || err == nil && kept != c.kept {
			t.Errorf("%s: %d stay, want %d: %v", name, kept, c.kept, err)
		}
	}
}
