package client

import (
	"strings"
	"testing"
)

func TestRemovalOfAStaticVoterNamesTheUpgrade(t *testing.T) {
	if err := RemoveVoter(t.Context(), nil, &QuorumReplica{ID: 3}); err == nil || !strings.Contains(err.Error(), "cluster upgrade kraft.version") {
		t.Errorf("got %v", err)
	}
}
