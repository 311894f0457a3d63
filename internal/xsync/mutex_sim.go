//go:build sim

package xsync

// Mutex lets virtual time pass during every wait of a simulation.
type Mutex = QueuedMutex
