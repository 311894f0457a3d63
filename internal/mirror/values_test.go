package mirror

import (
	"errors"
	"fmt"
	"reflect"
	"testing"
)

func TestFollowValues(t *testing.T) {
	here := map[string]string{"follows": "1", "removed": "1", "own": "7", "invalid": "1"}
	before := map[string]string{"follows": "1", "removed": "1", "own": "1", "invalid": "1", "removed here": "1"}
	now := map[string]string{"follows": "2", "new": "2", "own": "2", "invalid": "2", "removed here": "2"}
	changes, followed, invalid := followValues(here, before, now, func(all map[string]string) error {
		if all["invalid"] == "2" {
			return errors.New("out of range")
		}
		return nil
	})
	if got := fmt.Sprint(with(here, changes)); got != "map[follows:2 invalid:1 new:2 own:7]" || invalid == nil {
		t.Errorf("the values are %s, %v", got, invalid)
	}
	if got := fmt.Sprint(followed); got != "map[follows:2 invalid:1 new:2 own:2 removed here:2]" {
		t.Errorf("the note is %s", got)
	}
}

func TestSubjectOfAQuota(t *testing.T) {
	for _, entity := range []map[string]*string{{"user": nil}, {"user": new(defaultEntity)}, {"user": new("CN=a, O=b"), "client-id": nil}} {
		if subject := subjectOf(entity); !reflect.DeepEqual(entityOf(subject), entity) {
			t.Errorf("%s is read as %v", subject, entityOf(subject))
		}
	}
}
