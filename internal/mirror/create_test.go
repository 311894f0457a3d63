package mirror

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestExclusionThatMatchesNothingIsNamed(t *testing.T) {
	sv := &survey{topics: map[string]*kmsg.MetadataResponseTopic{"secret-keys": {}, "logs": {}}, notices: map[string]string{}}
	v := view{state: new(state)}
	v.Exclude = []string{"log?", "secret-.*"}
	sv.checkPatterns(v, []string{"secret-keys"})
	if len(sv.notices) != 1 || !strings.Contains(sv.notices["secret-.*"], "secret-keys is copied") {
		t.Errorf("%q", sv.notices)
	}
}
