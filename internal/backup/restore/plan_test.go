package restore

import (
	"reflect"
	"testing"

	"ottla/internal/backup/point"
	"ottla/internal/metadata"
)

func TestPlanOfAnEarlierReleaseGivesTheSameIDs(t *testing.T) {
	const text, cluster = "ARoiu7Jdb82GWUJgNk-CQ1sA3sWVmddo5qrNzdXBy8QGCPrslZnXaAICAiOVnpo", "LPI7OxfxSDK2WjEc1T6rjA"
	p, err := ParsePlan(text)
	must(t, err)
	if got := metadata.FormatUUID(p.id("cluster")); got != cluster {
		t.Errorf("cluster %s, want %s", got, cluster)
	}
}

func TestPlanKeepsItsChoices(t *testing.T) {
	p := Plan{Point: point.Name{Time: 5}, Brokers: []int32{1, 2}, Scanned: "a/b", Topics: []string{"x", "y"}, AllowLoss: true, Lost: []uint64{1, 1 << 63}}
	p.Erasures, p.Racks = point.Name{Number: 7, Time: 9}, []string{"a", "b"}
	if got, err := ParsePlan(p.String()); err != nil || !reflect.DeepEqual(got, p) {
		t.Errorf("got %+v, %v", got, err)
	}
	if _, err := ParsePlan(p.String()[:len(p.String())-11]); err == nil {
		t.Error("a part of a plan is accepted")
	}
}
