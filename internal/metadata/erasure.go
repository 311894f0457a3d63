package metadata

import (
	"fmt"
	"iter"
)

// Erasure is a config of a ResourceErasures. It says that a key was erased from the topic of that name.
// It outlives the topic, because restore points do.
type Erasure struct {
	Topic string
	// Hash stands for the key.
	Hash [16]byte
	// TopicID, Partition and Offset are the place of the tombstone.
	TopicID   UUID
	Partition int32
	Offset    int64
	// Serial tells repeated erasures of a key apart.
	Serial int64
}

// Record returns the record that stores the erasure.
func (e Erasure) Record() *ConfigRecord {
	return &ConfigRecord{
		ResourceType: ResourceErasures, ResourceName: e.Topic, Name: fmt.Sprintf("%x %d", e.Hash, e.Partition),
		Value: new(fmt.Sprintf("%x %d %d", e.TopicID[:], e.Offset, e.Serial)),
	}
}

// Erasures iterates over the erasures of all topics.
func (img *Image) Erasures() iter.Seq[Erasure] {
	return func(yield func(Erasure) bool) {
		for at, configs := range img.AllConfigs() {
			if at.Type != ResourceErasures {
				continue
			}
			for name, value := range configs {
				e, hash, id := Erasure{Topic: at.Name}, []byte(nil), []byte(nil)
				_, _ = fmt.Sscanf(name+" "+value, "%x %d %x %d %d", &hash, &e.Partition, &id, &e.Offset, &e.Serial) // only Record writes them
				copy(e.Hash[:], hash)
				copy(e.TopicID[:], id)
				if !yield(e) {
					return
				}
			}
		}
	}
}

// HasErasure tells whether this very erasure is stored.
func (img *Image) HasErasure(e Erasure) bool {
	m := e.Record()
	stored, _ := img.Config(ResourceErasures, e.Topic, m.Name)
	return stored == *m.Value
}

// CountErasures returns the number of erasures of all topics.
func (img *Image) CountErasures() (n int) {
	for at, configs := range img.AllConfigs() {
		if at.Type == ResourceErasures {
			n += len(configs)
		}
	}
	return n
}
