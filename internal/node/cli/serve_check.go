package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"sync"

	"ottla/internal/broker"
	"ottla/internal/cli"
	"ottla/internal/node"
)

// checkedStart is the result of serve --check.
type checkedStart struct {
	Servable bool     `json:"servable"`
	Problems []string `json:"problems"`
	Notes    []string `json:"notes"`
}

// checkStart does what serve does before its first write, and prints all that it finds.
func (f *serveFlags) checkStart(ctx context.Context, app *cli.App) error {
	notes := &noteLog{}
	cfg, err := f.load(app.Streams)
	if err != nil {
		notes.lines = []string{"key stores, log dirs and other nodes are checked once the configuration loads"}
	} else {
		boundMemory(cfg, os.DirFS("/"))
		err = errors.Join(f.apply.read(app.Streams, cfg), boundDescriptors(cfg, descriptorLimit()), node.CheckStart(ctx, cfg, broker.OS(slog.New(notes))))
		if f.apply.hasData && f.apply.unreadable != nil {
			notes.lines = append(notes.lines, "--apply: "+f.apply.unreadable.Error())
		}
	}
	if interrupted(ctx) {
		return context.Cause(ctx)
	}
	r := checkedStart{Servable: err == nil, Problems: append([]string{}, messages(err)...), Notes: append([]string{}, notes.lines...)}
	if err := app.Print(r, r.print); err != nil || r.Servable {
		return err
	}
	return cli.ErrItems
}

// messages splits joined errors.
func messages(err error) []string {
	if err == nil {
		return nil
	}
	return strings.Split(err.Error(), "\n")
}

func (r checkedStart) print(w io.Writer) {
	for _, note := range r.Notes {
		fmt.Fprintln(w, "note:", note)
	}
	for _, problem := range r.Problems {
		fmt.Fprintln(w, "problem:", problem)
	}
	if r.Servable {
		fmt.Fprintln(w, "Ottla can serve this node.")
	} else {
		fmt.Fprintln(w, "Ottla cannot serve this node.")
	}
}

// noteLog is a slog.Handler that keeps the warnings as lines.
type noteLog struct {
	mu    sync.Mutex
	lines []string
}

func (*noteLog) Enabled(_ context.Context, level slog.Level) bool { return level >= slog.LevelWarn }
func (l *noteLog) WithAttrs([]slog.Attr) slog.Handler             { return l }
func (l *noteLog) WithGroup(string) slog.Handler                  { return l }

func (l *noteLog) Handle(_ context.Context, r slog.Record) error {
	parts := []string{r.Message}
	for a := range r.Attrs {
		parts = append(parts, fmt.Sprintf("%s: %v", a.Key, a.Value))
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines = append(l.lines, strings.Join(parts, "; "))
	return nil
}
