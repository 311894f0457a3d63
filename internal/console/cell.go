package console

import (
	"math"
	"net/url"
	"strings"

	"ottla/internal/client"
	"ottla/internal/client/display"
)

// cell is a value in a table, or a fact.
type cell struct {
	Text, URL, Class string
	Numeric          bool
	// Number is what a Text in words stands for.
	Number string
	// Form is shown in place of the Text, and Button after it.
	Form, Button *form
	// Choice is shown in place of the Text.
	Choice *choice
	// value orders a column of numbers. What is no number comes first.
	value float64
}

// choice is a checkbox of the form with this Ref.
type choice struct{ Form, Name, Value string }

// An emptyCell says that there is no value. An unknownCell says that there is one, which the cluster has not told.
var (
	emptyCell   = cell{Text: "-", Class: "faint", value: math.Inf(-1)}
	unknownCell = cell{Text: "unknown", value: math.Inf(-1)}
)

func (c cell) isEmpty() bool {
	return c.Text == emptyCell.Text && c.Class == emptyCell.Class && c.Form == nil
}

// atLeastIf marks a sum that lacks some of its parts.
func (c cell) atLeastIf(partial bool) cell {
	if partial {
		c.Text = "at least " + c.Text
	}
	return c.unknownIf(partial && c.value <= 0)
}

func (c cell) unknownIf(unknown bool) cell {
	if unknown {
		return unknownCell
	}
	return c
}

func textCell(text string) cell { return styledCell(text, "") }

func styledCell(text, class string) cell {
	if text == "" {
		return emptyCell
	}
	return cell{Text: text, Class: class, value: math.Inf(-1)}
}

// linkCell leads to the page about a name.
func linkCell(path, name string) cell {
	c := textCell(name)
	if name != "" && len(name) <= maxCell {
		c.URL = about(path, name)
	}
	return c
}

// controlsCell changes and deletes a row. Its column has no name.
func controlsCell(change link, deletion string, row url.Values) cell {
	return cell{Text: change.Text, URL: change.URL, Button: rowForm(deletion, "Delete", row)}
}

func (c cell) isControl() bool { return c.Button != nil && c.URL != "" }

func numberCell[N int | int16 | int32 | int64](n N) cell {
	c := cell{Text: count(int64(n)), value: float64(n)}
	if n == -1 {
		c.Class = "faint"
	}
	return c
}

func optionalCell(n *int64) cell {
	if n == nil {
		return emptyCell
	}
	return numberCell(*n)
}

func offsetCell(offset int64) cell {
	if offset < 0 {
		return emptyCell
	}
	return numberCell(offset)
}

func brokerCell(id int32) cell {
	if id < 0 {
		return styledCell("none", "state bad")
	}
	c := numberCell(id)
	c.URL = about("broker", c.Text)
	return c
}

func idsCell(ids []int32) cell { return textCell(display.IDs(ids)) }

func sizeCell(bytes int64) cell {
	if bytes < 0 {
		return emptyCell
	}
	return cell{Text: display.Size(bytes), value: float64(bytes)}
}

func ageCell(seconds *float64) cell {
	if seconds == nil {
		return emptyCell
	}
	return cell{Text: display.Age(seconds), value: *seconds}
}

func lagCell(lag int64) cell { return numberCell(lag).unknownIf(lag == client.UnknownLag) }

func stateCell(state string) cell { return styledCell(state, "state "+stateClass(state)) }

// stateClass is the colour of the state of a group, transaction, broker, voter, ACL or cluster.
func stateClass(state string) string {
	switch strings.ToLower(state) {
	case "stable", "completecommit", "leader", "follower", "active", "online", "allow", "healthy", "ok":
		return "good"
	case "preparingrebalance", "completingrebalance", "assigning", "reconciling", "notready", "ongoing", "preparecommit", "prepareabort", "under-replicated", "follower silent", "warning", "diagnosis", "behind":
		return "busy"
	case "dead", "fenced", "offline", "deny", "not healthy", "problem", "down", "not answering":
		return "bad"
	}
	return ""
}
