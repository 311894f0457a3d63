//go:build !linux

package server

import (
	"errors"
	"net"
)

func setListening(net.Listener, bool) error { return errors.ErrUnsupported }
