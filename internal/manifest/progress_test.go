package manifest

import (
	"fmt"
	"strings"
	"testing"
)

func TestProgress(t *testing.T) {
	t.Parallel()
	r, told := newRig(t, 1, nil), ""
	r.Progress = func(done, total int, kind string) { told += fmt.Sprintf("%s %d/%d, ", kind, done, total) }
	r.apply(`schemas: [{subject: a, versions: [{schema: '"int"'}]}, {subject: b, versions: [{schema: '"long"'}]}]`)
	const subjects = "subject 0/2, subject 1/2, subject 2/2, "
	if !strings.HasPrefix(told, subjects+"check 0/2, check 1/2, check 2/2, step 0/2, step 1/2, step 2/2, ") {
		t.Errorf("apply: %s", told)
	}
	told = ""
	r.export()
	if told != subjects {
		t.Errorf("export: %s", told)
	}
}
