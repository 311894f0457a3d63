package controller

import (
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
)

// MirrorValues changes the configs of a group, or the client quotas of an entity. It succeeds or fails as a whole.
type MirrorValues struct {
	// Name is that of the group. With an Entity it only names the change in MirrorChanged.Failed.
	Name string
	// Entity has a name for each of its types, or nil for the default.
	Entity map[string]*string `json:",omitempty"`
	// Values and Notes are set; a nil value and an empty note are deleted.
	Values map[string]*string `json:",omitempty"`
	Notes  map[string]string  `json:",omitempty"`
	// RunAs is that of MirrorTopic.
	RunAs *string `json:",omitempty"`
}

func changeMirrorValues(v *view, c *MirrorValues) ([]metadata.Message, error) {
	keys := slices.Sorted(maps.Keys(c.Values))
	if len(keys) == 0 && c.RunAs == nil {
		return nil, nil
	}
	if c.Entity == nil {
		var ops []configOp
		for _, key := range keys {
			ops = append(ops, configOp{name: key, op: kmsg.IncrementalAlterConfigOpSet, value: c.Values[key]})
		}
		at := metadata.ConfigResource{Type: metadata.ResourceGroup, Name: c.Name}
		records, err := alterResource(v, at, ops, false)
		return append(records, copiedUser(v, at, c.Values, c.RunAs)...), err
	}
	var entry kmsg.AlterClientQuotasRequestEntry
	for _, kind := range slices.Sorted(maps.Keys(c.Entity)) {
		entry.Entity = append(entry.Entity, kmsg.AlterClientQuotasRequestEntryEntity{Type: kind, Name: c.Entity[kind]})
	}
	for _, key := range keys {
		op := kmsg.AlterClientQuotasRequestEntryOp{Key: key, Remove: c.Values[key] == nil}
		if !op.Remove {
			op.Value, _ = strconv.ParseFloat(*c.Values[key], 64) // 0 is refused
		}
		entry.Ops = append(entry.Ops, op)
	}
	return quotaRecords(v, &entry)
}
