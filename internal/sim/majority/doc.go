// Package majority is a model of one partition that commits after a majority has flushed. Its tests search all
// orders of writes, flushes, crashes, lost disks, changes of the ISR, reassignments and elections.
//
// The model leaves out the network. A leader always knows the metadata and the logs of its followers, and a
// replica that crashes has registered again at once. The simulator covers those delays, with the real code.
//
// Start reading at model_test.go, which has the rules.
package majority
