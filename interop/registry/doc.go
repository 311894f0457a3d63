// Package registry tests the schema registry of the real binary: with foreign
// serializers, against Avro's Java library, and on a cluster whose nodes are killed.
package registry
