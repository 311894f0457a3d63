//go:build !linux

package vfs

import "io/fs"

// Uncache does nothing on this platform.
func Uncache(File, int64, int64) {}

// Cached cannot tell on this platform, so it returns n.
func Cached(_ File, _, n int64) int64 { return n }

// Load does nothing on this platform.
func Load(File, int64, int64, int64) {}

// WriteBack leaves the bytes to Sync on this platform.
func (f *osFile) WriteBack(int64, int64) error { return nil }

// DiskWork is not known on this platform.
func DiskWork(string) WorkCounter { return nil }

// Device is not known on this platform.
func Device(fs.FileInfo) (uint64, bool) { return 0, false }
