package budgets

import (
	"bytes"
	"fmt"
	"strings"
)

// Tally finds the largest user of a budget.
type Tally struct {
	users   map[string]user
	largest user
}

// user is one name, or several with the same pattern.
type user struct {
	kind, name, pattern string
	amount              int64
	several             bool
}

// maxUsers bounds a Tally. Further users count with single amounts only.
const maxUsers = 10_000

// Add counts an amount for a user. kind is a word such as "address".
func (t *Tally) Add(kind, name string, amount int64) { t.add(kind, name, name, amount) }

// AddAlike counts names as one user if only their numbers differ.
// What fills a budget is mostly one program that takes a new name for each run.
func (t *Tally) AddAlike(kind, name string, amount int64) { t.add(kind, name, PatternOf(name), amount) }

func (t *Tally) add(kind, name, pattern string, amount int64) {
	if amount <= 0 {
		return
	}
	if t.users == nil {
		t.users = map[string]user{}
	}
	old, known := t.users[pattern]
	u := user{kind, name, pattern, old.amount + amount, old.several || known && old.name != name}
	if known || len(t.users) < maxUsers {
		t.users[pattern] = u
	}
	if u.amount > t.largest.amount || u.amount == t.largest.amount && u.pattern < t.largest.pattern {
		t.largest = u
	}
}

// PatternOf replaces the numbers in a name by "*". A word of four hexadecimal digits or more is one, as in a UUID.
func PatternOf(name string) string {
	pattern := make([]byte, 0, len(name))
	for name != "" {
		end := strings.IndexAny(name, "-_.:/ ")
		if end < 0 {
			end = len(name)
		}
		word := name[:max(end, 1)] // or one separator
		name = name[len(word):]
		if len(word) >= 4 && strings.Trim(word, "0123456789abcdefABCDEF") == "" {
			word = "0"
		}
		for _, c := range []byte(word) {
			if c < '0' || c > '9' {
				pattern = append(pattern, c)
			} else if !bytes.HasSuffix(pattern, []byte("*")) {
				pattern = append(pattern, '*')
			}
		}
	}
	return string(pattern)
}

// Largest describes the largest user. It is empty if there is none.
func (t *Tally) Largest(of Row) string {
	switch u := t.largest; {
	case u.amount == 0:
		return ""
	case u.several:
		return fmt.Sprintf("the largest user is every %s with a name like %.200q, with %s in all", u.kind, u.pattern, of.Amount(u.amount))
	default:
		return fmt.Sprintf("the largest user is the %s %.200q, with %s", u.kind, u.name, of.Amount(u.amount))
	}
}
