package textfile

import (
	"fmt"
	"slices"
	"strings"
)

// UnknownError refuses a name.
type UnknownError struct {
	Kind, Name string
	Nearest    string // "" if no known name is close
	Known      []string
}

// Unknown returns the *UnknownError for a name of a kind, such as "field".
func Unknown(kind, name string, known []string) error {
	return &UnknownError{kind, name, Nearest(name, known), known}
}

func (e *UnknownError) Error() string {
	if e.Nearest != "" {
		return fmt.Sprintf("unknown %s %.100q; did you mean %s?", e.Kind, e.Name, e.Nearest)
	}
	return fmt.Sprintf("unknown %s %.100q; known are %s", e.Kind, e.Name, strings.Join(e.Known, ", "))
}

// maxTyped bounds the work for a name that nobody has typed.
const maxTyped = 1000

// Nearest returns the word closest to typed, or "" if none is close. A word is close
// if it starts with typed or at most a third of the letters differ.
func Nearest(typed string, words []string) string {
	length := len([]rune(typed))
	if length < 2 || length > maxTyped {
		return ""
	}
	best, least := "", max(1, length/3)+1
	for _, word := range slices.Sorted(slices.Values(words)) {
		n := distance(strings.ToLower(typed), strings.ToLower(word))
		if n > 0 && strings.HasPrefix(word, typed) {
			n = 1
		}
		if n < least {
			best, least = word, n
		}
	}
	return best
}

// distance returns the number of insertions, deletions, substitutions and adjacent
// swaps that turn a into b (optimal string alignment).
func distance(a, b string) int {
	x, y := []rune(a), []rune(b)
	before, last, row := make([]int, len(y)+1), make([]int, len(y)+1), make([]int, len(y)+1)
	for j := range last {
		last[j] = j
	}
	for i := 1; i <= len(x); i++ {
		row[0] = i
		for j := 1; j <= len(y); j++ {
			cost := 1
			if x[i-1] == y[j-1] {
				cost = 0
			}
			row[j] = min(last[j]+1, row[j-1]+1, last[j-1]+cost)
			if i > 1 && j > 1 && x[i-1] == y[j-2] && x[i-2] == y[j-1] {
				row[j] = min(row[j], before[j-2]+1)
			}
		}
		before, last, row = last, row, before
	}
	return last[len(y)]
}
