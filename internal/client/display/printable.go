package display

import (
	"strconv"
	"strings"
)

// Printable escapes control characters, with which a name could hide or forge lines of a plan.
func Printable(text string) string {
	var b strings.Builder
	for _, r := range text {
		if strconv.IsPrint(r) {
			b.WriteRune(r)
		} else {
			b.WriteString(strings.Trim(strconv.QuoteRune(r), "'"))
		}
	}
	return b.String()
}
