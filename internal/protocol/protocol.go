// Package protocol implements Kafka's wire format without any I/O: frame headers,
// error codes and messages.
//
// The messages come from franz-go's kmsg and are parsed by Decode. Decode first checks
// a body against its shape, so that a false length field cannot make kmsg allocate or
// loop. Only Produce and Fetch, which carry records, have hand-written requests and
// responses.
//
// Start reading at header.go, then decode.go and shape.go. codes.go has the error
// codes.
package protocol

// MaxTopicName is the longest name of a topic. It leaves space for the partition in the name of a folder.
const MaxTopicName = 249
