// Package txn tests transactions with other programs: the producers and consumers of seven client
// libraries, Kafka Streams, Kafka Connect, MirrorMaker 2, Flink, Debezium, Kafka's tools, and Kafka
// itself on the same folder.
//
// Start reading at TestTour.
package txn
