package mirror

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

func TestOnlyAGroupThatMayAnswerLaterIsUnanswered(t *testing.T) {
	for refusal, want := range map[error]bool{kerr.GroupIDNotFound: false, kerr.GroupAuthorizationFailed: false, kerr.CoordinatorLoadInProgress: true} {
		g := &sourceGroups{problems: map[string]string{}}
		g.refused("g", refusal)
		if err := g.unanswered(); (err != nil) != want {
			t.Errorf("%v: %v", refusal, err)
		}
	}
}
