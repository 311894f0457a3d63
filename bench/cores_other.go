//go:build !linux

package main

import "errors"

func useCores(int) (restore func(), _ error) { return nil, errors.ErrUnsupported }
