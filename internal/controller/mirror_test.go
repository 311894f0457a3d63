package controller

import (
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/metadata"
)

func TestNoTopicIsMirroredBesideABrokerThatWouldWriteIt(t *testing.T) {
	c, _ := oneNode(t)
	first, err := c.ChangeMirror(t.Context(), &MirrorChange{Mirror: "m", Notes: map[string]string{"n": "1"}})
	if err != nil {
		t.Fatal(err)
	}
	startKafka(t, c, 2)
	if _, err := c.ChangeMirror(t.Context(), &MirrorChange{Mirror: "other", Notes: map[string]string{"n": "1"}}); err == nil || !strings.Contains(err.Error(), "Broker 2") {
		t.Errorf("a new mirror: %v", err)
	}
	change := &MirrorChange{Mirror: "m", Version: first.Version, Topics: []MirrorTopic{{Name: "t", Partitions: 1, Replicas: 1, Phase: config.Mirroring}}}
	if got, err := c.ChangeMirror(t.Context(), change); err != nil || !strings.Contains(got.Failed["t"], "Broker 2") || c.Image().TopicByName("t") != nil {
		t.Errorf("a new topic: %+v, %v", got, err)
	}
	c.UnregisterBroker(t.Context(), &kmsg.UnregisterBrokerRequest{BrokerID: 2})
	if got, err := c.ChangeMirror(t.Context(), change); err != nil || MirrorOf(c.Image(), "t") != "m" {
		t.Errorf("without that broker: %+v, %v", got, err)
	}
	if _, err := c.ChangeMirror(t.Context(), change); !errors.Is(err, ErrMirrorVersion) {
		t.Errorf("a change that was decided on an earlier version: %v", err)
	}
}

func TestLongNotesAreStoredInValuesThatKafkaReads(t *testing.T) {
	c, _ := oneNode(t)
	for _, length := range []int{maxNoteBytes + 1, 3 * maxNoteBytes, maxNoteBytes, 5, 0} {
		note := strings.Repeat("abcdefg", length)[:length]
		change := &MirrorChange{Mirror: "m", Version: MirrorVersion(c.Image(), "m"), Notes: map[string]string{"n": note}}
		if _, err := c.ChangeMirror(t.Context(), change); err != nil {
			t.Fatal(err)
		}
		if got := MirrorNotes(c.Image(), "m")["n"]; got != note {
			t.Errorf("a note of %d bytes is read as another of %d", length, len(got))
		}
		for name, value := range c.Image().Configs(metadata.ResourceMirror, "m") {
			if len(value) > 1<<15-1 {
				t.Errorf("%s has %d bytes", name, len(value))
			}
		}
	}
}
