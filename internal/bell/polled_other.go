//go:build !linux

package bell

import "errors"

func newPolled() (Bell, error) { return nil, errors.ErrUnsupported }
