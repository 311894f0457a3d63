package controller

import (
	"strings"
	"testing"

	"ottla/internal/metadata"
)

func TestRackWarnings(t *testing.T) {
	// Each letter is the rack of a broker. A capital one is fenced.
	for brokers, want := range map[string]string{
		"aabbcc": "", "aAbBcc": "", "abC": "", "AA": "", "AABB": "", "aA--": "",
		"aaBBcc": `all brokers of the rack "b" are down (brokers 2, 3)`,
		"AAbCC":  `all brokers of the rack "a" are down (brokers 0, 1);all brokers of the rack "c" are down (brokers 3, 4)`,
	} {
		var records []metadata.Message
		for id, letter := range strings.Split(brokers, "") {
			b := metadata.NewRegisterBrokerRecord()
			if b.BrokerID, b.Fenced = int32(id), letter == strings.ToUpper(letter); letter != "-" {
				b.Rack = new(strings.ToLower(letter))
			}
			records = append(records, b)
		}
		img, _, err := metadata.Empty().Apply(records, 9, 1)
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, f := range RackWarnings(img) {
			got = append(got, f.Message)
		}
		if strings.Join(got, ";") != want {
			t.Errorf("%s: %q", brokers, got)
		}
	}
}
