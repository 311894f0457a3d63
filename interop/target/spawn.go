package target

import "slices"

// Spawn starts a node of Ottla by a command line of the caller, and does not wait
// for it. The caller must kill it.
func Spawn(argv ...string) (*Broker, error) {
	b := &Broker{Kind: Ottla, argv: argv}
	return b, b.spawn()
}

// SpawnKafka is Spawn for a node of Apache Kafka. The JVM's flags include the class path.
func SpawnKafka(properties string, flags ...string) (*Broker, error) {
	b := &Broker{Kind: Kafka}
	b.kafkaCommand(properties, flags...)
	return b, b.spawn()
}

func (b *Broker) kafkaCommand(properties string, flags ...string) {
	b.Properties, b.env = properties, []string{"LC_ALL=C.UTF-8"}
	b.argv = slices.Concat([]string{"java", quietJava}, flags, []string{"kafka.Kafka", properties})
}

// Respawn starts the process again after its end, and does not wait for it.
func (b *Broker) Respawn() error { return b.spawn() }
