//go:build !linux

package volume

import (
	"errors"
	"syscall"
)

// Check says what this machine lacks for a volume.
func Check(FileSystem) error { return errors.New("the model of a volume needs Linux") }

// Serve fails, as Check does.
func Serve(fileSystem FileSystem) error { return Check(fileSystem) }

func ownSession() *syscall.SysProcAttr { return nil }
