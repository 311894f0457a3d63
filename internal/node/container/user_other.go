//go:build !linux

package container

import (
	"errors"

	"ottla/internal/config"
)

// DropRoot needs Linux.
func DropRoot(*config.Broker) error { return errors.ErrUnsupported }
