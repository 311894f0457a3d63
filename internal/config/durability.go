package config

// The keys of a topic's durability.
const (
	TopicDurability   = "ottla.durability"
	DurabilityPending = "ottla.durability.pending"
)

// OwnDurability returns the mode that the overrides of a topic set, if they do. An invalid
// value counts as fsync.
func OwnDurability(overrides map[string]string) (mode Durability, set bool) {
	text, set := overrides[TopicDurability]
	if trim(text) == "page-cache" {
		return PageCache, set
	}
	return Fsync, set
}

// Durable tells whether the topic's records count only when they are flushed. byDefault is the
// answer for a topic without a mode of its own.
func (t *Topic) Durable(byDefault bool) bool {
	if t.hasDurability {
		return t.durability == Fsync
	}
	return byDefault
}
