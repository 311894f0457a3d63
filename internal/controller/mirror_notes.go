package controller

import (
	"strconv"
	"strings"

	"ottla/internal/metadata"
)

// The notes of a mirror are the configs of a metadata.ResourceMirror. Kafka reads no value above
// 32,767 bytes, so a longer note continues under its name with "#1", "#2" and so on.
const (
	mirrorVersionNote = "version"
	maxNoteBytes      = 32_000
)

// MirrorVersion grows with each change of a mirror, also across its deletion. It is 0 without the mirror.
func MirrorVersion(img *metadata.Image, mirror string) int64 {
	text, _ := img.Config(metadata.ResourceMirror, mirror, mirrorVersionNote)
	version, _ := strconv.ParseInt(text, 10, 64)
	return version
}

// MirrorNotes returns the notes of a mirror.
func MirrorNotes(img *metadata.Image, mirror string) map[string]string {
	stored, notes := img.Configs(metadata.ResourceMirror, mirror), map[string]string{}
	for name := range stored {
		var parts []string
		for i := 0; !strings.Contains(name, "#") && stored[notePart(name, i)] != ""; i++ {
			parts = append(parts, stored[notePart(name, i)])
		}
		if len(parts) > 0 {
			notes[name] = strings.Join(parts, "")
		}
	}
	return notes
}

func notePart(name string, i int) string {
	if i == 0 {
		return name
	}
	return name + "#" + strconv.Itoa(i)
}

func mirrorNoteRecords(v *view, mirror string, notes map[string]string) (records []metadata.Message) {
	stored := v.img.Configs(metadata.ResourceMirror, mirror)
	for _, name := range sortedKeys(notes) {
		for i, rest := 0, notes[name]; rest != "" || stored[notePart(name, i)] != ""; i++ {
			var value *string
			if n := min(len(rest), maxNoteBytes); n > 0 {
				value, rest = new(rest[:n]), rest[n:]
			}
			records = append(records, mirrorRecord(mirror, notePart(name, i), value))
		}
	}
	return records
}

func mirrorRecord(mirror, name string, value *string) metadata.Message {
	return &metadata.ConfigRecord{ResourceType: metadata.ResourceMirror, ResourceName: mirror, Name: name, Value: value}
}
