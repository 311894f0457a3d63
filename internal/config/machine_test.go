package config

import (
	"strings"
	"testing"
)

func TestDefaultsFollowTheMachine(t *testing.T) {
	for _, c := range []struct {
		name               string
		sources            Sources
		fetchers, sessions int32
	}{
		{"unknown", Sources{}, 1, 1000},
		{"small", Sources{Machine: Machine{Cores: 15, Memory: 32 << 30}}, 1, 1000},
		{"large", Sources{Machine: Machine{Cores: 32, Memory: 128 << 30}}, 4, 4096},
		{"huge", Sources{Machine: Machine{Cores: 192}}, 8, 1000},
		{"set", Sources{Machine: Machine{Cores: 32, Memory: 128 << 30}, Set: []string{"num.replica.fetchers=1", "max.incremental.fetch.session.cache.slots=5"}}, 1, 5},
	} {
		started, err := Load(c.sources)
		if err != nil {
			t.Fatal(err)
		}
		altered, _ := started.With(nil, map[string]string{"log.retention.ms": "1000"})
		for _, b := range []*Broker{started, altered} {
			if b.Replication.Fetchers != c.fetchers || b.Network.FetchSessions != c.sessions {
				t.Errorf("%s: %d fetchers and %d sessions, want %d and %d", c.name, b.Replication.Fetchers, b.Network.FetchSessions, c.fetchers, c.sessions)
			}
		}
	}
}

// Kafka lets an alteration at most halve or double the fetchers.
func TestFetchersMayBeAlteredAsOnASmallMachine(t *testing.T) {
	large, err := Load(Sources{Machine: Machine{Cores: 64}})
	if err != nil {
		t.Fatal(err)
	}
	two := map[string]string{"num.replica.fetchers": "2"}
	if fail := large.checkTogether(two, false); fail != nil {
		t.Errorf("setting the key: %v", fail)
	}
	for value, allowed := range map[string]bool{"1": true, "16": true, "17": false} {
		if fail := large.checkTogether(map[string]string{"num.replica.fetchers": value}, false); (fail == nil) != allowed {
			t.Errorf("from 8 fetchers to %s: %v", value, fail)
		}
	}
	altered, _ := large.With(nil, two)
	if fail := altered.checkTogether(nil, false); fail != nil {
		t.Errorf("deleting the key: %v", fail)
	}
}

func TestDiskLimitInAnotherUnitIsRefused(t *testing.T) {
	for setting, want := range map[string]string{
		"bytes.per.second=0": "", "bytes.per.second=131072000": "", "operations.per.second=0": "", "operations.per.second=3000": "",
		"bytes.per.second=125": "125 MiB/s is 131072000", "bytes.per.second=-1": "bytes a second", "operations.per.second=131072000": "such as 3000",
	} {
		_, err := Load(Sources{Set: []string{"ottla.disk." + setting}})
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: the error is %v, want %q", setting, err, want)
		}
	}
}
