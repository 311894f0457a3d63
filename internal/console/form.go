package console

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// form is an HTML form.
type form struct {
	ID, Title, URL, Method, Button, Note string
	Danger                               bool
	Fields                               []field
	// Ref, if set, is the id by which inputs elsewhere on the page name the form.
	Ref string
}

// field is an input of a form.
type field struct {
	Name, Label, Hint, Value string
	// Type is that of HTML's input, or textarea; empty for text.
	Type     string
	Choices  []string
	Required bool
	use      use
	// optional lets a request leave out a choice.
	optional bool
}

const (
	hidden   = "hidden"
	textarea = "textarea"
	password = "password"
	dateTime = "datetime-local"
)

// filled sets the values of fields to those of the request.
func (v *visit) filled(fields []field) []field {
	for i := range fields {
		fields[i].Value = v.r.Form.Get(fields[i].Name)
	}
	return fields
}

// with sets some fields.
func (f *form) with(values url.Values) *form {
	for i, field := range f.Fields {
		if values.Has(field.Name) {
			f.Fields[i].Value = values.Get(field.Name)
		}
	}
	return f
}

// rowForm is a button that runs an action on a row of a table.
func rowForm(action, button string, row url.Values) *form {
	f := &form{URL: Path + "do/" + action, Method: http.MethodPost, Button: button}
	for _, name := range slices.Sorted(maps.Keys(row)) {
		f.Fields = append(f.Fields, field{Name: name, Type: hidden, Value: row.Get(name)})
	}
	return f
}

// editor is a rowForm that changes a value in place.
func editor(action, label, value string, row url.Values) *form {
	f := rowForm(action, "Save", row)
	f.Fields = append(f.Fields, field{Name: "shown", Type: hidden, Value: value}, field{Name: "value", Label: label, Value: value})
	return f
}

// untouched reports whether an editor was saved as it was shown. Writing that value would
// make a default the topic's own, or undo what somebody else has changed since.
func (c *call) untouched(name string) bool {
	same := c.r.Form.Has("shown") && c.value("shown") == c.value("value")
	if same {
		c.addText("%s is unchanged", name)
	}
	return same
}

// value returns a field of the request. Browsers send a line break as CR LF.
func (v *visit) value(name string) string {
	return strings.ReplaceAll(v.r.Form.Get(name), "\r\n", "\n")
}

// number returns a field that is a number of so many bits; -1 if it is empty.
func (v *visit) number(name string, bits int) (int64, error) {
	n, err := strconv.ParseInt(cmp.Or(v.value(name), "-1"), 10, bits)
	if err != nil || n < -1 {
		return 0, fmt.Errorf("%s: %q is not a number from 0 to %d", name, v.value(name), uint64(1)<<(bits-1)-1)
	}
	return n, nil
}

// lines returns the lines that are not empty.
func lines(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return r == '\n' })
}

// parsePartitions reads numbers between commas or spaces. Only an empty text gives
// none, which means all.
func parsePartitions(list string) (partitions []int32, _ error) {
	for _, text := range strings.Fields(strings.ReplaceAll(list, ",", " ")) {
		number, err := strconv.ParseUint(text, 10, 31)
		if err != nil {
			return nil, fmt.Errorf("%q is not a partition", text)
		}
		partitions = append(partitions, int32(number))
	}
	if partitions == nil && list != "" {
		return nil, fmt.Errorf("%q names no partition: leave the field empty for all", list)
	}
	return partitions, nil
}
