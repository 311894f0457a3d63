package cli

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"

	"ottla/internal/client"
)

// Print prints the result of a command: v as a JSON object, or what text
// writes.
func (a *App) Print(v any, text func(w io.Writer)) error {
	if a.structured() {
		a.printObject(v)
		return nil
	}
	w := bufio.NewWriter(a.Out)
	text(w)
	return w.Flush()
}

// Notef prints a message that is not part of the result to standard error.
func (a *App) Notef(format string, args ...any) {
	a.noting.Lock()
	defer a.noting.Unlock()
	fmt.Fprintf(a.Err, format+"\n", args...)
}

// items counts per-item failures and prints each to standard error immediately.
type items struct {
	app    *App
	failed int
	// names lists the existing names for suggestions. Nil disables suggestions.
	names func() []string
}

// check reports the error of one item. name looks like "topic orders".
func (i *items) check(name string, p *client.Problem) {
	if p == nil {
		return
	}
	i.failed++
	i.app.Notef("ottla: %s: %s", name, client.WithSuggestion(name, p, i.names))
}

// result returns the command's error: errItems if any item failed.
func (i *items) result() error {
	if i.failed > 0 {
		return errItems
	}
	return nil
}

// printObject prints v as the one object of the command.
func (a *App) printObject(v any) {
	a.printed = true
	text, err := a.encode(a.withWarnings(v), "  ")
	if err == nil {
		_, err = a.Out.Write(text)
	}
	if err != nil {
		fmt.Fprintf(a.Err, "ottla: writing the result: %v\n", err)
	}
}

// encode encodes v as JSON with the given indentation, or as YAML.
func (a *App) encode(v any, indent string) ([]byte, error) {
	text, err := encodeJSON(v, indent)
	if err != nil || a.format == "json" {
		return text, err
	}
	return toYAML(text)
}

func encodeJSON(v any, indent string) ([]byte, error) {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	e.SetIndent("", indent)
	err := e.Encode(v)
	return b.Bytes(), err
}

// PrintLine prints one of many results: v as one line of JSON or one document of
// YAML, or what text writes.
func (a *App) PrintLine(v any, text func(w io.Writer)) error {
	if !a.structured() {
		w := bufio.NewWriter(a.Out)
		text(w)
		return w.Flush()
	}
	a.printed = true // do not print an error object after the lines
	line, err := a.encode(v, "")
	if err == nil && a.format == "yaml" {
		line = append([]byte("---\n"), line...)
	}
	if err == nil {
		_, err = a.Out.Write(line)
	}
	return err
}

// reportFailures prints failures, and returns errItems if there are any.
func (a *App) reportFailures(all []client.Failure) error {
	failures := &items{app: a}
	for _, f := range all {
		failures.check(f.Item, f.Problem)
	}
	return failures.result()
}
