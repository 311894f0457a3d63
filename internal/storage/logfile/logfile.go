// Package logfile reads and writes the files of a log dir, byte for byte as Apache
// Kafka 4 does. Every format is drawn beside the code that writes it.
//
// It does not decide when a file is written, and only FileCache and File are safe for concurrent use.
// The locks that comments name, Log.mu and Log.write, belong to storage.Log, which owns the other
// values.
//
// Start reading at names.go, which lists the files. scan.go reads the batches of a
// segment, and index.go is the common part of its three indexes. producer_state.go and
// epochs.go hold the state that results from the batches; producer_snapshot.go and
// checkpoint.go store it. files.go limits the open file descriptors.
package logfile
