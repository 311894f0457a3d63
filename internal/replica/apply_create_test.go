package replica

import (
	"errors"
	"testing"
)

func TestWhereAReplicaWithoutALogBegins(t *testing.T) {
	for _, row := range []struct {
		name     string
		vacancy  vacancy
		anywhere bool
		err      error
	}{
		{"a new partition", vacancy{needed: true, mustWait: true}, false, nil},
		{"a new partition without a dir", vacancy{dir: dirUnchosen, needed: true, mustWait: true}, true, nil},
		{"an unwritten partition in a dir with a new id", vacancy{dir: dirRenamed, needed: true, mustWait: true}, true, nil},
		{"a missing folder in a dir with a new id", vacancy{absent: true, dir: dirRenamed, needed: true, mustWait: true}, false, errLost},
		{"a missing folder that could be elected", vacancy{absent: true, needed: true, mustWait: true}, false, errLost},
		{"a missing folder of a follower", vacancy{absent: true}, false, nil},
		{"a missing folder whose logs are compared", vacancy{absent: true, dir: dirGone, needed: true}, true, nil},
		{"a replaced disk of a follower", vacancy{dir: dirGone}, true, nil},
		{"a replaced disk that could be elected", vacancy{dir: dirGone, needed: true}, false, errDirGone},
		{"a lost replica beside an offline dir", vacancy{dir: dirReportedLost}, false, errDirLost},
	} {
		if anywhere, err := row.vacancy.place(); anywhere != row.anywhere || !errors.Is(err, row.err) {
			t.Errorf("%s: anywhere is %t: %v", row.name, anywhere, err)
		}
	}
}
