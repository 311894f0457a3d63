package tier

import (
	"errors"
	"strings"
	"testing"

	"ottla/internal/config"
	"ottla/internal/metadata"
)

// Each letter is a sweep. F is a full one that does not find the topic in the metadata, and p one that is not full. O is like F, but by
// an older head. T finds the topic, and U finds it without tiering.
func TestWhenTheObjectsOfATopicAreGivenUp(t *testing.T) {
	for sweeps, want := range map[string]bool{"TTTT": false, "FF": false, "FFF": true, "FFpp": false, "FFOO": false, "FFTFF": false, "U": true} {
		r := newCatalogRig(t)
		head := r.claimed()
		untiered, _, err := r.img.Apply([]metadata.Message{&metadata.ConfigRecord{ResourceType: metadata.ResourceTopic, ResourceName: "t", Name: config.RemoteEnable}}, 3, 1)
		if err != nil {
			t.Fatal(err)
		}
		for _, sweep := range sweeps {
			img, by := metadata.Empty(), *head
			switch sweep {
			case 'T':
				img = r.img
			case 'U':
				img = untiered
			case 'O':
				by.Version--
			}
			r.apply(r.m.noteSwept(img, &by, sweep != 'p')...)
			r.apply(r.m.retireUnused(img)...)
		}
		if r.m.heads[someKey].Retired != want {
			t.Errorf("%s: want %v", sweeps, want)
		}
	}
}

// Each letter is a partition. x fails, and a capital letter is one that the round has reached.
func TestAFailingPartitionDoesNotStopTheSweep(t *testing.T) {
	for _, c := range []struct {
		first int
		want  string
	}{{0, "XOXXO"}, {0, "XXXXXXXOXO"}, {0, "XXXXXXXXo"}, {1, "XXXXXXXXO"}} {
		got := []byte(strings.ToLower(c.want))
		err := inTurn(len(got), c.first, func(i int) error {
			if got[i] -= 'a' - 'A'; got[i] == 'X' {
				return errors.New("no answer")
			}
			return nil
		})
		if string(got) != c.want || err == nil {
			t.Errorf("from %d the round reaches %s and returns %v, want %s", c.first, got, err, c.want)
		}
	}
}
