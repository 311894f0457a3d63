package metadata

import (
	"iter"
	"slices"
)

// Cause is why the controller holds a broker to be sick. The numbers are stored.
type Cause int16

// The causes.
const (
	Healthy Cause = iota
	// SlowDisk flushes far slower than the other brokers, or not at all.
	SlowDisk
	// Unreachable sends heartbeats, but records do not pass between it and other brokers.
	Unreachable
	// Flapping has lost its session again and again.
	Flapping
	// StaleMetadata does not apply what the quorum commits.
	StaleMetadata
	// StalledDisk has had itself fenced for a disk that does not respond, and is no worse off than others.
	StalledDisk
)

// String returns the label of metrics and log lines.
func (c Cause) String() string {
	names := [...]string{"healthy", "slow_disk", "unreachable", "flapping", "stale_metadata", "stalled_disk"}
	if c < 0 || int(c) >= len(names) {
		return "unknown" // of a later release
	}
	return names[c]
}

// Sickness is what the controller has noted in a broker's registration. It is stored as features,
// which Apache Kafka ignores, and which end with the broker's process.
type Sickness struct {
	Cause Cause
	// Demoted brokers lead and are in an ISR only where it has too few others: see OthersToSpare.
	Demoted bool
}

// OthersToSpare returns how many other members an ISR needs to do without a demoted broker.
// With fewer than two the partition would not survive the death of its leader.
func OthersToSpare(minISR int) int { return max(2, minISR) }

const (
	featureSick    = "ottla.sick"
	featureDemoted = "ottla.demoted"
)

// Sickness returns the zero value for a healthy broker, and for nil.
func (b *Broker) Sickness() (s Sickness) {
	if b == nil {
		return s
	}
	for _, f := range b.Features {
		switch f.Name {
		case featureSick:
			s.Cause = Cause(f.MaxSupportedVersion)
		case featureDemoted:
			s.Demoted = true
		}
	}
	return s
}

// SickBrokers iterates over the sick brokers, but for those that are stopped and drained.
func (img *Image) SickBrokers() iter.Seq2[*Broker, Sickness] {
	return func(yield func(*Broker, Sickness) bool) {
		for b := range img.Brokers() {
			s, retired := b.Sickness(), b.Fenced && img.ReplicasOn(b.ID).All == 0
			if s.Cause != Healthy && !retired && !yield(b, s) {
				return
			}
		}
	}
}

// WithSickness returns the record that amends the registration.
func (b *Broker) WithSickness(s Sickness) *RegisterBrokerRecord {
	m := b.record()
	m.Features = slices.DeleteFunc(slices.Clone(m.Features), func(f BrokerFeature) bool {
		return f.Name == featureSick || f.Name == featureDemoted
	})
	if s.Cause != Healthy {
		m.Features = append(m.Features, BrokerFeature{Name: featureSick, MaxSupportedVersion: int16(s.Cause)})
	}
	if s.Demoted {
		m.Features = append(m.Features, BrokerFeature{Name: featureDemoted})
	}
	return m
}
