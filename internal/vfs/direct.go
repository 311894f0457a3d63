package vfs

import "unsafe"

// DirectAlignment is the unit of the positions, lengths and addresses of writes with Direct.
const DirectAlignment = 4096

// AlignedBuffer returns n zeros for writes with Direct.
func AlignedBuffer(n int) []byte {
	b := make([]byte, n+DirectAlignment)
	skip := int(-uintptr(unsafe.Pointer(&b[0])) % DirectAlignment)
	return b[skip : skip+n : skip+n]
}
