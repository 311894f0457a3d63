package replica

import (
	"ottla/internal/config"
	"ottla/internal/storage"
)

// Delay returns the configs that make the topic a delay topic. It is cheap, because every Produce calls
// it.
func (p *Partition) Delay() config.Delay { return p.Log().Delay() }

// MaxMessageBytes is the topic's limit for a batch.
func (p *Partition) MaxMessageBytes() int { return int(p.Log().Config().MaxMessageBytes) }

// Bounds returns the log start, and the log end with the records that are not committed yet.
func (p *Partition) Bounds() (start, end int64) {
	log := p.Log()
	return log.StartOffset(), log.EndOffset()
}

// CreateTemp creates a temporary file on the partition's disk.
func (p *Partition) CreateTemp() (*storage.TempFile, error) { return p.Log().CreateTemp() }
