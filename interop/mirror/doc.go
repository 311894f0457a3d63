// Package mirror tests `ottla mirror` with real processes, in the long form: with Apache Kafka 4.4,
// Apache Kafka 2.8 on ZooKeeper and Ottla as sources. It also runs the runbooks of docs/mirror.md,
// and a large cluster with its standby.
// Start at move_test.go.
package mirror
