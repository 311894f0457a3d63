// Package damage tests real nodes whose files have changed while they were down: by damage, which a node must
// repair, or by an older release or Apache Kafka, whose work a node must not take for damage.
package damage
