package schemaregistry

import (
	"errors"
	"strings"
	"testing"
)

func TestSummaryOfARefusalQuotesNoRecord(t *testing.T) {
	got := (&side{name: "value"}).refusal(0, mismatch{cause: errors.New(`"secret" is no number`)})
	if !strings.Contains(got.Message, "secret") || !strings.HasPrefix(got.Summary, "The value does not fit schema") || strings.Contains(got.Summary, "secret") {
		t.Errorf("got %+v", got)
	}
}
