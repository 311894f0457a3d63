package cli

import (
	"fmt"
	"io"
	"strings"

	"ottla/internal/client"
	"ottla/internal/client/display"
	"ottla/internal/diagnosis"
	"ottla/internal/facts"
)

// diagnosisHelp ends the help of each command that diagnoses.
const diagnosisHelp = `

If an application misbehaves, the command says why. The diagnosis and the latest events go
to standard error, and do not change the exit code. JSON has them too, with all events.`

// shownEvents is the number of events in a terminal.
const shownEvents = 8

// explain prints what the nodes have seen of an item, such as "group billing". It uses standard error, because
// scripts parse the tables on standard output. The item is named if the command has several.
func (a *App) explain(item string, items int, write func(w io.Writer)) {
	if a.structured() {
		return
	}
	var text strings.Builder
	write(&text)
	if text.Len() == 0 {
		return
	}
	if items > 1 {
		a.Notef("\n%s:", display.Printable(item))
	}
	a.Notef("%s", strings.TrimSuffix(text.String(), "\n"))
}

// writeDiagnosed puts the diagnoses last, where they stay in view.
func writeDiagnosed(w io.Writer, d client.Diagnosed, failure *client.Problem) {
	if failure == nil || len(d.Events) > 0 { // they may tell who has deleted the item
		writeEvents(w, d)
	}
	writeDiagnoses(w, d)
}

func writeEvents(w io.Writer, d client.Diagnosed) {
	if d.WatchedSince.IsZero() {
		return
	}
	since := display.UnixMilli(d.WatchedSince.UnixMilli())
	if len(d.Events) == 0 {
		fmt.Fprintf(w, "\nno events (watching since %s)\n", since)
		return
	}
	fmt.Fprintf(w, "\nlatest events (watching since %s)\n", since)
	table := newTable("WHEN", "EVENT", "CLIENT", "USER", "ADDRESS", "DETAILS")
	for _, e := range d.Events[max(0, len(d.Events)-shownEvents):] {
		table.row(display.Ago(d.Now, e.Time), e.Kind, e.Client.ID, e.Client.User, e.Client.Address, display.EventDetails(e))
	}
	table.writeEscaped(w)
}

func writeDiagnoses(w io.Writer, d client.Diagnosed) {
	if d.Incomplete != "" {
		fmt.Fprintf(w, "\nnote: %s\n", display.Printable(d.Incomplete))
	}
	for _, note := range d.Notes {
		writeDiagnosis(w, "note", note)
	}
	for _, problem := range d.Diagnoses {
		writeDiagnosis(w, "diagnosis", problem)
	}
}

func writeDiagnosis(w io.Writer, label string, d diagnosis.Diagnosis) {
	fmt.Fprintf(w, "\n%s: %s [%s]\n", label, display.Printable(d.Message), d.Code)
	if d.Remedy != "" {
		fmt.Fprintf(w, "  %s\n", display.Printable(d.Remedy))
	}
	if d.Command != nil {
		fmt.Fprintf(w, "  $ %s\n", display.Printable(display.ShellLine(d.Command)))
	}
}

func writeTopicClients(w io.Writer, t client.Topic) {
	const shown = 10 // of each role
	if len(t.Writers)+len(t.Readers) == 0 {
		return
	}
	table := newTable("ROLE", "CLIENT", "USER", "ADDRESS", "SOFTWARE", "#RATE", "SEEN", "LAST-REFUSAL")
	add := func(role string, clients []facts.TopicClient) {
		for _, c := range clients[:min(len(clients), shown)] {
			table.row(role, c.ID, c.User, c.Address, display.Library(c), display.Rate(c.ByteRate), display.Ago(t.Now, c.LastSeen), display.Refusal(t.Now, c.Refusal))
		}
	}
	add("writes", t.Writers)
	add("reads", t.Readers)
	fmt.Fprintln(w, "\nclients")
	table.writeEscaped(w)
	if more := len(t.Writers) + len(t.Readers) - len(table.rows); more > 0 {
		fmt.Fprintf(w, "and %d more, which --format json lists\n", more)
	}
}
