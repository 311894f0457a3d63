package console

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"ottla/internal/client"
	"ottla/internal/client/display"
)

// page is what html.go shows.
type page struct {
	Title     string
	Principal string
	// SSO is the URL that begins single sign-on. After RenewIn the page renews such a login.
	SSO      string
	RenewIn  time.Duration
	ReadOnly bool
	Sections []link
	Summary  []fact
	Tabs     []link
	// Actions are folded forms.
	Actions []*form
	// Search is the form that selects what the panels show.
	Search *form
	// Live is the URL from which the panels are reloaded after Pause.
	Live   string
	Pause  time.Duration
	Panels []*panel

	status int
	// waited is time that was no work, and so does not lengthen Pause.
	waited time.Duration
}

type link struct {
	Text, URL string
	Current   bool
}

// panel is one box of a page. Any of its parts may be missing.
type panel struct {
	Title, Error string
	Warnings     []string
	// Command is the line that shows or does the same in a shell.
	Command string
	// Syntax tells console.js how to colour the text: code, diff or log.
	Syntax   string
	Stats    []stat
	Plots    []plot
	Blocks   []block
	Messages *messageList
	Form     *form
	Links    []link
	Footnote string
}

// stat is one large number.
type stat struct {
	Label, Value, URL string
	Alarm             bool
}

// block is text, facts or a table.
type block struct {
	Text string
	// State, if set, is shown as a tag before the Text.
	State string
	// Advice and Command follow a Text with a State.
	Advice, Command string
	Facts           []fact
	Table           *table
}

type fact struct {
	Name  string
	Value cell
}

func (p *page) send(w http.ResponseWriter, r *http.Request) {
	html, err := render(r, p.html())
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(p.status)
	_, _ = w.Write(html) // it fails if the browser has gone
}

// add adds a panel with blocks, and with err if there is one.
func (v *visit) add(title string, err error, blocks ...block) *panel {
	p := &panel{Title: title, Blocks: blocks}
	if err != nil {
		p.Error = client.Explain(err)
	}
	v.page.Panels = append(v.page.Panels, p)
	return p
}

// live makes the browser reload the panels.
func (v *visit) live() { v.page.Live = v.r.URL.RequestURI() }

// about returns the URL of a page about a name. The name is a parameter, because a
// group may be called "..".
func about(path, name string) string { return Path + path + "?name=" + url.QueryEscape(name) }

// maxText is the number of bytes of one text that a page shows.
const maxText = 64 << 10

// visible escapes what a browser would hide or obey: control characters, marks of
// text direction and invalid UTF-8. It cuts the text at maxText.
func visible(text string) string {
	rest := cut(text, maxText)
	if !strings.ContainsFunc(rest, func(r rune) bool { return r < ' ' && r != '\n' || r > '~' }) {
		return rest
	}
	var b strings.Builder
	for rest != "" {
		r, size := utf8.DecodeRuneInString(rest)
		switch {
		case r == utf8.RuneError && size == 1:
			fmt.Fprintf(&b, `\x%02x`, rest[0])
		case r == '\n' || r == '\t' || unicode.IsGraphic(r):
			b.WriteRune(r)
		default:
			b.WriteString(strings.Trim(strconv.QuoteRuneToASCII(r), "'"))
		}
		rest = rest[size:]
	}
	return b.String()
}

// cut shortens a text to about limit bytes and says how long it was.
func cut(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	end := limit
	for end > limit-utf8.UTFMax && !utf8.RuneStart(text[end]) {
		end--
	}
	return text[:end] + "… (" + display.Size(int64(len(text))) + ")"
}

// plot is a chart over time, which console.js draws.
type plot struct {
	Title string
	// Latest has the last values, which are readable without JavaScript.
	Latest string
	// Data is JSON: the names of the lines, their unit, and uPlot's columns.
	Data string
	// Marks is empty, or a JSON list of times at which the plot has a vertical line.
	Marks string
}

// unit says how a plot prints its values. console.js knows these names.
type unit string

const (
	plainUnit unit = ""
	bytesUnit unit = "bytes"
)

func (u unit) format(x float64) string {
	if u == bytesUnit {
		return display.Size(int64(x))
	}
	return brief(x)
}

// newPlot draws one line for each name. read returns the time of a point and its
// value on each line. NaN leaves a gap.
func newPlot[T any](title string, u unit, names []string, points []T, read func(T) (time.Time, []float64)) plot {
	columns := make([][]any, 1+len(names))
	var latest []string
	for _, point := range points {
		at, values := read(point)
		columns[0] = append(columns[0], float64(at.Unix()))
		latest = latest[:0]
		for i, value := range values {
			if math.IsNaN(value) {
				columns[1+i] = append(columns[1+i], nil)
				continue
			}
			columns[1+i] = append(columns[1+i], value)
			latest = append(latest, names[i]+" "+u.format(value))
		}
	}
	data, _ := json.Marshal(map[string]any{"names": names, "unit": u, "columns": columns}) // the numbers are finite
	return plot{Title: title, Latest: cmp.Or(strings.Join(latest, " · "), "no recent data"), Data: string(data)}
}

// brief writes a large number with a metric prefix, as the axes of a plot do.
func brief(x float64) string {
	prefixes := []string{"", "K", "M", "G", "T"}
	for ; x >= 1000 && len(prefixes) > 1; x /= 1000 {
		prefixes = prefixes[1:]
	}
	return decimal(x) + prefixes[0]
}

// decimal has two digits after the point for small fractions, else none.
func decimal(x float64) string {
	if x >= 100 || x == float64(int64(x)) {
		return strconv.FormatFloat(x, 'f', 0, 64)
	}
	return strconv.FormatFloat(x, 'f', 2, 64)
}
