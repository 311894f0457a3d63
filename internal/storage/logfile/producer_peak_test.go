package logfile

import "testing"

func TestProducersGiveUpTheMemoryOfTheirPeak(t *testing.T) {
	var s Producers
	for id := range int64(100) {
		p := NewProducer(id)
		p.LastTimestamp = id
		s.Load(p)
	}
	s.Expire(189, 100)
	if len(s.ByID) != 10 || s.peak != 10 || s.ByID[95] == nil {
		t.Errorf("%d producers in a map for %d", len(s.ByID), s.peak)
	}
	s.Expire(1000, 100)
	if s.ByID != nil {
		t.Error("a log without producers keeps a map")
	}
}
