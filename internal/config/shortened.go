package config

import (
	"fmt"
	"slices"
)

// This file notices that a start keeps less than the last one. That may be meant, so the
// deletion only waits until the node calls Settled.

// RetentionConfirm is the key by which an operator ends that wait.
const RetentionConfirm = "ottla.retention.confirm"

const retentionBytes = "log.retention.bytes"

// isLimit tells whether the key decides how long records or offsets stay.
func (d *deletion) isLimit() bool { return d.topicKey != "" || d.brokerKey == OffsetsRetention }

// setting returns the synonym that decides, with its value.
func (b *Broker) setting(d *deletion) (name, value string) {
	for _, name = range synonymsOf(d.brokerKey) {
		if text, set := b.values.text(name); set {
			return name, text
		}
	}
	return name, ""
}

func (b *Broker) limit(d *deletion) string {
	name, value := b.setting(d)
	return name + "=" + value
}

// Limits returns the settings, or else the defaults, that decide how long records and offsets stay.
func (b *Broker) Limits() map[string]string {
	limits := map[string]string{}
	for i := range deletions {
		if d := &deletions[i]; d.isLimit() {
			name, value := b.setting(d)
			limits[name] = value
		}
	}
	return limits
}

// Following returns the snapshot of a start that follows one with the given Limits.
func (b *Broker) Following(former map[string]string) *Broker {
	next := *b
	next.former = former
	next.ignored = slices.Concat(b.ignored, next.shortened())
	return &next
}

// Settled returns the snapshot that no longer waits because of the last start.
func (b *Broker) Settled() *Broker {
	next := *b
	next.former, next.ignored = nil, slices.DeleteFunc(slices.Clone(b.ignored), Ignored.Waits)
	return &next
}

// Waits tells whether the setting comes into force with Settled.
func (i Ignored) Waits() bool { return i.Source == sourceLastStart }

// sourceLastStart marks the results of shortened.
const sourceLastStart Source = -100

// shortened finds the limits of the last start that kept more, unless they pause already.
func (b *Broker) shortened() (found []Ignored) {
	for _, name := range sortedNames(b.former) {
		value := b.former[name]
		if d := deletionOf(name); d != nil && !b.Paused(d.brokerKey) && b.keepsLessThan(name, value) {
			reason := fmt.Sprintf("the last start had %s=%s, and this one keeps less with %s", name, value, b.limit(d))
			found = append(found, Ignored{name, sourceLastStart, reason, name})
		}
	}
	return found
}

// keepsLessThan compares with a broker that has only this setting, so that no stronger synonym hides it.
// A dynamic config makes the settings of the start irrelevant.
func (b *Broker) keepsLessThan(name, value string) bool {
	if slices.ContainsFunc(synonymsOf(name), b.values.isAltered) || checkBrokerType(name, value) != nil {
		return false
	}
	if b.limit(deletionOf(name)) == name+"="+value { // the usual case needs no second snapshot
		return false
	}
	other, fail := newBroker(newValues(defaults().values.static, map[string]string{name: value}, nil))
	return fail == nil && deletionOf(name).keepsMore(other, b)
}

// LimitsForNextStart returns the Limits of static, the snapshot of the start. A limit of the
// last start stays while its deletion pauses, so that a restart confirms nothing.
func (b *Broker) LimitsForNextStart(static *Broker) map[string]string {
	limits := static.Limits()
	for name, value := range b.former {
		if d := deletionOf(name); d != nil && b.Paused(d.brokerKey) && b.keepsLessThan(name, value) {
			own, _ := static.setting(d)
			delete(limits, own)
			limits[name] = value
		}
	}
	return limits
}
