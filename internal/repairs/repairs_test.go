package repairs

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"
)

func TestWarningNamesTheLatestFilesForADay(t *testing.T) {
	now := time.Unix(1e9, 0)
	l := New(slog.New(slog.DiscardHandler), func() time.Time { return now })
	if w := l.Warnings(7); w != nil {
		t.Fatalf("without a repair: %v", w)
	}
	for i := range 2 * maxKept {
		l.Note(fmt.Sprintf("/data/file-%d", i), "rebuilt")
	}
	l.Note("/data/file-39", "fetched")
	if count, latest := l.Read(); count != 41 || len(latest) != maxKept || latest[0].File != "/data/file-20" {
		t.Errorf("%d repairs, the latest are %v", count, latest)
	}
	now = now.Add(warnFor)
	w := l.Warnings(7)
	if len(w) != 1 || *w[0].Node != 7 || !strings.HasSuffix(w[0].Detail, "/data/file-38: rebuilt; /data/file-39: fetched") {
		t.Errorf("after a day: %v", w)
	}
	now = now.Add(time.Second)
	if w := l.Warnings(7); w != nil {
		t.Errorf("later: %v", w)
	}
}
