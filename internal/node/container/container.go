// Package container does what a node needs in the container image: it finds the mounts of
// the apache/kafka image, gives up root, and delays the stop of a pod.
//
// Start reading at ServeArgs.
package container

import (
	"errors"
	"io/fs"
	"strings"
)

// ReadyLine has the words of Kafka's log for which Testcontainers and scripts wait.
const ReadyLine = "Kafka Server started (Ottla): Transitioning from RECOVERY to RUNNING"

const (
	defaultsFile = "/etc/ottla/server.properties"
	mountedFile  = "/mnt/shared/config/server.properties"
	dataDir      = "/var/lib/kafka/data"
)

// ServeArgs returns the flags of serve that come before those of the user.
func ServeArgs(root fs.FS) []string {
	args := []string{"--defaults", defaultsFile}
	if exists(root, mountedFile) {
		args = append(args, "--config", mountedFile)
	}
	return args
}

// Defaults returns the image's defaults with the log dir of apache/kafka, if a volume is
// mounted there. Otherwise a change of the image would begin with an empty cluster.
func Defaults(root fs.FS, defaults string) string {
	for _, dir := range []string{"/tmp/kafka-logs", "/tmp/kraft-combined-logs"} {
		if exists(root, dir) && !exists(root, dataDir+"/meta.properties") {
			return strings.Replace(defaults, "\nlog.dirs="+dataDir+"\n", "\nlog.dirs="+dir+"\n", 1)
		}
	}
	return defaults
}

// exists is also true for what may not be read, so that its use reports the error.
func exists(root fs.FS, name string) bool {
	_, err := fs.Stat(root, name[1:])
	return !errors.Is(err, fs.ErrNotExist)
}
