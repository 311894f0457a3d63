package logging

import (
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"
)

// clean truncates text to maxText bytes, plus a truncation note. It escapes
// unprintable characters as in a Go string: \n, \x1b, \u202e.
func clean(text string) string { return escape(text, maxText) }

// Clean returns a copy of a client's text that is safe to keep and to show. It is escaped like a value in the log, and
// truncated to limit bytes, plus a truncation note.
func Clean(text string, limit int) string { return strings.Clone(escape(text, limit)) }

func escape(text string, limit int) string {
	end := printable(text)
	if end == len(text) && end <= limit {
		return text
	}
	end = min(end, limit)
	b := append(make([]byte, 0, limit), text[:end]...)
	for i := end; i < len(text); {
		r, size := utf8.DecodeRuneInString(text[i:])
		before := len(b)
		switch {
		case r == utf8.RuneError && size == 1:
			b = fmt.Appendf(b, `\x%02x`, text[i])
		case strconv.IsPrint(r):
			b = utf8.AppendRune(b, r)
		default:
			quoted := strconv.QuoteRune(r)
			b = append(b, quoted[1:len(quoted)-1]...)
		}
		if len(b) > limit {
			return noted(b[:before], len(text)-i)
		}
		i += size
	}
	return string(b)
}

// printable returns the length of the printable ASCII prefix of text, up to maxText.
// That is usually the whole text.
func printable(text string) int {
	for i := range min(len(text), maxText) {
		if text[i] < ' ' || text[i] > '~' {
			return i
		}
	}
	return min(len(text), maxText)
}

// cut truncates text to limit bytes, plus a truncation note.
func cut(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	return noted([]byte(text[:limit]), len(text)-limit)
}

func noted(kept []byte, more int) string {
	return fmt.Sprintf("%s…(%d bytes more)", kept, more)
}
