package logging

import (
	"fmt"
	"strconv"
	"unicode/utf8"
)

// clean truncates text to maxText bytes, plus a truncation note. It escapes
// unprintable characters as in a Go string: \n, \x1b, \u202e.
func clean(text string) string {
	end := printable(text)
	if end == len(text) && end <= maxText {
		return text
	}
	end = min(end, maxText)
	b := append(make([]byte, 0, maxText), text[:end]...)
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
		if len(b) > maxText {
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
