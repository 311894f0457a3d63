package console

import (
	"fmt"
	"strings"
	"testing"
)

func TestOnlyAWholeBodyReachesItsLength(t *testing.T) {
	for writes, whole := range map[string]bool{"ab,cd": true, "abcd,": true, "ab,c": false, "ab,cde": false, "ab,cd,e": false} {
		var sent strings.Builder
		body := sizedBody{out: &sent, left: 4}
		for part := range strings.SplitSeq(writes, ",") {
			fmt.Fprint(&body, part)
		}
		if err := body.close(); (err == nil) != whole || strings.HasPrefix(sent.String(), "abcd") != whole {
			t.Errorf("%s: has sent %q: %v", writes, &sent, err)
		}
	}
}
