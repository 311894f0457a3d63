package point

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"ottla/internal/objstore"
	"ottla/internal/tier/extent"
)

// Descriptions is the folder of the objects that list a cluster's tiered topics. The newest counts.
const Descriptions = "topics/"

const descriptionFormat = Descriptions + "%012d-%08x"

// Described is what the extents of a tiered topic do not say about it.
type Described struct {
	Name       string            `json:"name"`
	ID         string            `json:"id"`
	Partitions int32             `json:"partitions"`
	Replicas   int32             `json:"replicas"`
	Configs    map[string]string `json:"configs"`
}

// Description names an object of Descriptions.
type Description struct {
	Number int64
	CRC    uint32
}

// Key is the key of the object.
func (d Description) Key() string { return fmt.Sprintf(descriptionFormat, d.Number, d.CRC) }

// ListDescriptions returns the oldest first.
func ListDescriptions(ctx context.Context, root objstore.Store) (all []Description, _ error) {
	for o, err := range root.List(ctx, Descriptions) {
		if err != nil {
			return nil, err
		}
		var d Description
		if _, err := fmt.Sscanf(o.Key, descriptionFormat, &d.Number, &d.CRC); err == nil && d.Key() == o.Key {
			all = append(all, d)
		}
	}
	return all, nil
}

// WriteDescription stores topics under a number.
func WriteDescription(ctx context.Context, root objstore.Store, number int64, topics []Described) error {
	data, err := json.Marshal(topics)
	if err != nil {
		return err
	}
	return root.Put(ctx, Description{number, Checksum(data)}.Key(), bytes.NewReader(data), int64(len(data)))
}

// Read returns what WriteDescription has stored.
func (d Description) Read(ctx context.Context, root objstore.Store) (topics []Described, _ error) {
	for range attempts {
		data, err := download(ctx, root, d.Key())
		if err != nil {
			return nil, err
		}
		if Checksum(data) == d.CRC && json.Unmarshal(data, &topics) == nil {
			return topics, nil
		}
	}
	return nil, &extent.DamageError{Object: d.Key(), Err: errors.New("the checksum does not match")}
}
