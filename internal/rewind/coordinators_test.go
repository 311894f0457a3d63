package rewind

import (
	"encoding/json"
	"testing"
)

func TestRequestOfAnEarlierReleaseIsUnderstood(t *testing.T) {
	const sent = `{"Topic":"o","Shards":[1],"Cuts":{"Topics":{"t":{"0":{"LeaderEpoch":2,"End":7}}},"UntilMs":9}}`
	var r request
	if err := json.Unmarshal([]byte(sent), &r); err != nil {
		t.Fatal(err)
	}
	if r.Targets == nil {
		t.Fatal("the request has no targets")
	}
	if got := r.Targets.Topics["t"][0]; got.LeaderEpoch != 2 || got.End != 7 || r.Targets.UntilMs != 9 {
		t.Errorf("the targets are %+v", r.Targets)
	}
}
