// Package race lets a test do less under the race detector, which makes code about
// ten times slower. More seeds or larger inputs show the detector nothing new.
// The flag -short has the same effect. `make test` also runs every test in full.
//
// Start reading at Less.
package race

import "testing"

// Less returns reduced under the race detector or with -short, and full otherwise.
// Only a running test may call it.
func Less[T any](full, reduced T) T {
	if enabled || testing.Short() {
		return reduced
	}
	return full
}

// Skip skips a test whose subject is size or cost, not concurrency.
func Skip(t testing.TB) {
	t.Helper()
	if enabled || testing.Short() {
		t.Skip("runs only without -race and -short")
	}
}
