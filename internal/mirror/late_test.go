package mirror

import (
	"testing"

	"ottla/internal/metadata"
)

func TestWhichPromotedTopicsAreAProblem(t *testing.T) {
	same, recreated := sourceWith(sourceTopicID, 1, 4), sourceWith(metadata.UUID{9}, 1, 0)
	for name, c := range map[string]struct {
		source                           *sourceLogs
		failedOver, whole, leftOut, want bool
	}{
		"a drill":                         {source: same, failedOver: true},
		"recreated there, and empty":      {source: recreated, failedOver: true, want: true},
		"grown here":                      {source: sourceWith(sourceTopicID, 0, 4), failedOver: true, want: true},
		"deleted there":                   {source: new(sourceLogs), failedOver: true},
		"recreated after a planned move":  {source: recreated},
		"recreated, and all are promoted": {source: recreated, failedOver: true, whole: true},
		"recreated, and left out":         {source: recreated, failedOver: true, leftOut: true},
	} {
		v := topicView(t, "", note{ID: idHere, SourceID: idThere, Cuts: cutsAt(4), Partial: c.failedOver})
		if v.Promoted = c.whole; c.leftOut {
			v.Exclude = []string{"t"}
		}
		if got := v.uncopied(c.source)["t"]; (got != "") != c.want {
			t.Errorf("%s: the problem is %q", name, got)
		}
	}
}
