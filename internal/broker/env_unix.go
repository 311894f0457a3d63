//go:build unix

package broker

import "syscall"

// access is Env.Access.
func access(name string, write bool) error {
	const readable, writable = 4, 2
	if write {
		return syscall.Access(name, readable|writable)
	}
	return syscall.Access(name, readable)
}
