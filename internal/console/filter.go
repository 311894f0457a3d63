package console

import (
	"context"
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"ottla/internal/console/expression"
)

// filter selects messages. It sees them decoded and masked, so that it cannot be
// used to guess a masked value.
type filter struct {
	// key, value and header are texts that must occur. A header is name=value.
	key, value, header string
	program            *expression.Program // nil without an expression

	// failures counts the messages for which the expression had no answer. They do
	// not match. failure is the last reason.
	failures int
	failure  error
	// spent is the time that the expression has taken.
	spent time.Duration
}

func (f *filter) matches(ctx context.Context, m *message) bool {
	hasHeader := func(h header) bool { return containsText(h.Name+"="+h.Value.Text, f.header) }
	switch {
	case !containsText(m.Key.Text, f.key), !containsText(m.Value.Text, f.value):
		return false
	case f.header != "" && !slices.ContainsFunc(m.Headers, hasHeader):
		return false
	case f.program == nil:
		return true
	}
	began := time.Now()
	matches, err := f.program.Matches(ctx, m.variable())
	f.spent += time.Since(began)
	if err != nil && ctx.Err() == nil {
		f.failures++
		f.failure = err
	}
	return matches
}

// jsonEscapes finds escapes in a row, so that the halves of a surrogate pair stay together.
var jsonEscapes = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`\\(?:u[[:xdigit:]]{4}|["\\/bfnrt])(?:\\u[[:xdigit:]]{4})*`)
})

// containsText also finds a part that is written with JSON's escapes.
func containsText(text, part string) bool {
	const maxNesting = 3 // of JSON in a string of JSON
	for level := 0; !strings.Contains(text, part); level++ {
		if level == maxNesting || !strings.Contains(text, `\`) {
			return false
		}
		text = jsonEscapes().ReplaceAllStringFunc(text, func(escapes string) (characters string) {
			_ = json.Unmarshal([]byte(`"`+escapes+`"`), &characters) // they are valid
			return characters
		})
	}
	return true
}

// variable is the record of kafbat UI's filters. It lacks a key or value that is null.
func (m *message) variable() map[string]any {
	headers := map[string]any{}
	for _, h := range m.Headers {
		headers[h.Name] = h.Value.Text
	}
	record := map[string]any{"partition": int64(m.Partition), "offset": m.Offset, "timestampMs": m.Time.UnixMilli(), "headers": headers}
	if m.Key.Format != nullFormat {
		record["key"], record["keyAsText"] = m.Key.parsed(), m.Key.Text
	}
	if m.Value.Format != nullFormat {
		record["value"], record["valueAsText"] = m.Value.parsed(), m.Value.Text
	}
	return record
}
