package rest

import (
	"context"
	"net/http"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/fetch"
)

func TestAnIncompleteSearchIsNot404(t *testing.T) {
	for _, cause := range []error{kerr.UnknownTopicOrPartition, kerr.UnknownTopicID, kerr.NotLeaderForPartition, kerr.KafkaStorageError, context.DeadlineExceeded} {
		for _, err := range []error{cause, &fetch.UnavailableError{Err: cause}} {
			if got := codeOf(searchError(err)).status(); got != http.StatusServiceUnavailable {
				t.Errorf("%v: status %d", err, got)
			}
		}
	}
}
