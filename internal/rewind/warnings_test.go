package rewind

import (
	"log/slog"
	"slices"
	"testing"
	"time"

	"ottla/internal/coordinator"
	"ottla/internal/service"
)

func TestWarningEndsAfterAnHour(t *testing.T) {
	var now time.Duration
	s := &Service{host: service.Host{Router: &service.Router{}, Elapsed: func() time.Duration { return now }, Log: slog.New(slog.DiscardHandler)}}
	for _, topic := range []string{"a", "b"} {
		if w := s.Warnings(); w != nil {
			t.Errorf("before %s: %v", topic, w)
		}
		s.noteRewound([]coordinator.Rewound{{Group: "g", Topic: topic}})
		now += noticeTime - 1
		if w := s.Warnings(); len(w) != 1 || !slices.Equal(w[0].Topics, []string{topic}) {
			t.Errorf("after %s: %v", topic, w)
		}
		now++
	}
}
