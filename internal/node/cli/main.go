// Package cli adds the commands that run a node to the command line of package
// internal/cli. The main function of the program calls it. Start reading at Main, then
// serve.go.
package cli

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"ottla/internal/broker"
	"ottla/internal/cli"
	"ottla/internal/vfs"
	"ottla/internal/xsync"
)

// Main runs the program with the arguments, streams and environment of the
// process and returns the exit code. Interrupt, SIGTERM and SIGHUP stop a
// command cleanly; a second signal ends the process at once. SIGHUP stays
// ignored under nohup.
func Main() int {
	end := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) {
		end = append(end, syscall.SIGHUP)
	}
	ctx, stop := signal.NotifyContext(context.Background(), end...)
	defer stop()
	context.AfterFunc(ctx, stop)
	return New(cli.Streams{
		In:       os.Stdin,
		Out:      os.Stdout,
		Err:      os.Stderr,
		InTTY:    isTerminal(os.Stdin),
		OutTTY:   isTerminal(os.Stdout),
		Env:      os.Environ(),
		Program:  program(os.Args[0]),
		ReadFile: os.ReadFile,
		WriteFile: func(name string, content []byte) error {
			if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
				return err
			}
			return os.WriteFile(name, content, 0o600)
		},
	}).Execute(ctx, os.Args[1:])
}

// New returns the complete command line.
func New(s cli.Streams) *cli.App { return NewWithEnv(s, broker.OS) }

// NewWithEnv is New for a test whose nodes are in memory. restore takes its disk and its bucket from env.
func NewWithEnv(s cli.Streams, env func(*slog.Logger) broker.Env) *cli.App {
	s.LockFile = awaitLock
	app := cli.New(s)
	app.Add(cli.NodeCommands, serve(app), dev(app), fixtureCommand(app), containerCommand(app))
	app.Add(cli.ClusterCommands, consoleCommand(app))
	app.Add(cli.BackupCommands, bucketCommand(app), restoreCommand(app, env))
	app.Add(cli.DebugCommands, storageCommand(app))
	quorum, _, _ := app.Root.Find([]string{"quorum"}) // cli.New has added it
	quorum.AddCommand(quorumRecover(app))
	return app
}

func awaitLock(ctx context.Context, name string) (io.Closer, error) {
	for {
		lock, err := vfs.OS{}.Lock(name)
		if !errors.Is(err, vfs.ErrLocked) || !xsync.Sleep(ctx, 20*time.Millisecond) {
			return lock, err
		}
	}
}

func isTerminal(f *os.File) bool {
	info, err := f.Stat()
	return err == nil && info.Mode()&fs.ModeCharDevice != 0
}

// program is the command with which a user can call the program again: arg0, or
// `go run` if that built the binary temporarily.
func program(arg0 string) string {
	if strings.Contains(filepath.ToSlash(arg0), "/go-build") {
		return "go run ./cmd/ottla"
	}
	return arg0
}
