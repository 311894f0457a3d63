package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"ottla/internal/client"
	"ottla/internal/client/display"
	"ottla/internal/timetext"
)

// Warn prints the warnings of a plan to standard error, and adds them to the command's object as
// plan_warnings. A command calls it before it acts, even if there are none.
func (a *App) Warn(warnings client.Warnings) {
	for _, line := range warnings.Lines() {
		a.Notef("ottla: warning: %s", display.Printable(line))
	}
	a.noting.Lock()
	defer a.noting.Unlock()
	a.warnings = a.warnings.Update(warnings)
}

// noteNoEffect says on standard error that a change does nothing, or may not do what it should.
// The command's object and exit code stay as they are, because a script may repeat a change on purpose.
func (a *App) noteNoEffect(notes ...string) {
	for _, note := range notes {
		a.Notef("ottla: %s", display.Printable(note))
	}
}

// NoteTime says on standard error how the time of a plan was read, if it has one. A command calls it before it acts.
func (a *App) NoteTime(t *timetext.Time) {
	if t != nil {
		a.Notef("The time %s.", t)
	}
}

// dryRunFlag is for a command whose plan has only warnings. printDryRun prints its result.
func dryRunFlag(cmd *cobra.Command, dryRun *bool) {
	cmd.Flags().BoolVar(dryRun, "dry-run", false, "only warn of the records that this would put at risk")
}

func (a *App) printDryRun() error {
	return a.Print(map[string]bool{"dry_run": true}, func(w io.Writer) {
		fmt.Fprintln(w, "Nothing was changed. Leave out --dry-run to run this plan.")
	})
}

// withWarnings returns the object v with the field plan_warnings, if the command has called Warn.
func (a *App) withWarnings(v any) any {
	a.noting.Lock()
	defer a.noting.Unlock()
	if a.warnings == nil {
		return v
	}
	return warnedObject{v, a.warnings}
}

type warnedObject struct {
	object   any
	warnings client.Warnings
}

// MarshalJSON appends to the text of the object, which keeps the order of its fields.
func (o warnedObject) MarshalJSON() ([]byte, error) {
	object, err := encodeJSON(o.object, "")
	if err != nil {
		return nil, err
	}
	fields, isObject := bytes.CutSuffix(object, []byte("}\n"))
	if !isObject {
		return nil, fmt.Errorf("%T is no JSON object", o.object)
	}
	if len(fields) > 1 {
		fields = append(fields, ',')
	}
	warnings, err := json.Marshal(o.warnings)
	return slices.Concat(fields, []byte(`"plan_warnings":`), warnings, []byte("}")), err
}
