// Command progress runs go test, and shows how far it is. go test alone is silent while it
// compiles, and holds back all results behind a slow package.
//
//	go run ./internal/testkit/progress TIMES_FILE ARGUMENTS_OF_GO_TEST
//
// It imports only the standard library, so that `make test` installs nothing.
//
// Start reading at run.
package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"time"
)

const statusInterval = 15 * time.Second

func main() {
	if len(os.Args) < 3 {
		fmt.Fprintln(os.Stderr, "usage: progress TIMES_FILE ARGUMENTS_OF_GO_TEST")
		os.Exit(2)
	}
	if err := run(os.Stdout, os.Args[1], os.Args[2:]); err != nil {
		fmt.Fprintln(os.Stderr, "go test:", err)
		os.Exit(1)
	}
}

// run takes the result from the exit status of go test, not from its output.
func run(out io.Writer, timesFile string, args []string) error {
	r := newReport(out)
	cmd := exec.Command("go", append([]string{"test", "-json"}, args...)...)
	cmd.Stdout, cmd.Stderr = r, os.Stderr
	done := make(chan error)
	go func() { done <- cmd.Run() }()
	tick := time.Tick(statusInterval)
	for {
		select {
		case <-tick:
			r.printStatus()
		case err := <-done:
			r.printSummary()
			return errors.Join(err, save(timesFile, r.times.Bytes()))
		}
	}
}

func save(file string, content []byte) error {
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	return os.WriteFile(file, content, 0o644)
}
