// Package release has the number of this release, and tells whether a running broker is too old for it.
//
// A node, a mirror and a command work with the previous release and with Apache Kafka. They refuse an older
// release before they change anything, so no other code has to know how that release behaves. Stored data is
// another matter: that of every release opens.
//
// Start reading at CheckCluster. The voters of a quorum check each other in raft/version.go.
package release

import "fmt"

const (
	// Number is that of this release. The Makefile reads it for packages and image,
	// and a test compares it with the chart and the changelog.
	Number = "0.9.0"
	// Previous is the oldest release that may run beside this one.
	Previous = "0.8.0"
)

// TooOldError names a running node of a release before Previous.
type TooOldError struct{ Node int32 }

func (e *TooOldError) Error() string {
	return fmt.Sprintf("node %d runs a release of Ottla before %s, which cannot work with %s. "+
		"Upgrade all nodes to %[2]s first, with the command of that release; or stop all nodes, and start them with %[3]s", e.Node, Previous, Number)
}

// IsTooOld tells whether a version, such as 0.7.0 or 0.7.1-mine, is of a release before Previous.
func IsTooOld(version string) bool {
	var major, minor, oldestMajor, oldestMinor int
	_, _ = fmt.Sscanf(Previous, "%d.%d", &oldestMajor, &oldestMinor) // it is a constant
	_, err := fmt.Sscanf(version, "%d.%d", &major, &minor)
	return err == nil && (major < oldestMajor || major == oldestMajor && minor < oldestMinor)
}
