package cli

import (
	"maps"
	"testing"

	"ottla/internal/client"
)

func TestImportOffsets(t *testing.T) {
	got, err := importOffsets([]byte("t,0,5\n\"t\", 1, 7\nother,t,0,9\ng,u,2,3\n"), "g", t.Logf)
	want := map[client.Partition]int64{{Topic: "t", Number: 0}: 5, {Topic: "t", Number: 1}: 7, {Topic: "u", Number: 2}: 3}
	if err != nil || !maps.Equal(got, want) {
		t.Errorf("%v, %v", got, err)
	}
	for _, bad := range []string{"", "t,0", "t,x,1", "t,-1,1", "t,0,x", "t,0,-1", "other,t,0,1", "a,b,c,d,e"} {
		if got, err := importOffsets([]byte(bad), "g", t.Logf); err == nil {
			t.Errorf("%q became %v", bad, got)
		}
	}
}
