package iceberg_test

import (
	"strings"
	"testing"
	"time"

	"ottla/internal/objstore"
	"ottla/internal/testkit/tabletest"
)

func TestListHeaderHoldsALargeProperty(t *testing.T) {
	_, load := newTable(t)
	storage, want := tabletest.Storage(objstore.NewMem()), strings.Repeat("€", 1<<20)
	a, err := load().Append(t.Context(), storage, nil, time.Now())
	must(t, err)
	a.Properties["state"] = want
	must(t, a.WriteList(t.Context()))
	if got, err := storage.ListHeader(t.Context(), &a.Snapshot, "state"); got != want {
		t.Errorf("%d of %d bytes: %v", len(got), len(want), err)
	}
}
