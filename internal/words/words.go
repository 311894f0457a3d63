// Package words shortens the lists in messages, so that a message about many things stays readable.
package words

import (
	"fmt"
	"strings"
)

// List joins at most shown names and counts the others, as in "a, b and 3 more".
func List(names []string, shown int) string {
	if len(names) <= shown {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
}

// Lines returns at most shown lines, and then one that counts the others by the format rest. A single other line
// is returned itself, because its count would be no shorter. Lines does not change its argument.
func Lines(lines []string, shown int, rest string) []string {
	if len(lines) <= shown+1 {
		return lines
	}
	return append(lines[:shown:shown], fmt.Sprintf(rest, len(lines)-shown))
}
