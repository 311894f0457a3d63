package pattern

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
)

// A name pattern is what users write to select or protect topics, groups, users and subjects.
// As in a shell, * stands for any text, ? for one character, and [a-z] for one of a set.

// MatchName tells whether a name pattern stands for a name.
// Names of groups and users may contain ?, [ and \, so these also stand for themselves.
func MatchName(pattern, name string) bool {
	if IsName(pattern) {
		return pattern == name
	}
	if matchShell(pattern, name) {
		return true
	}
	return strings.ContainsAny(pattern, `?[\`) && matchShell(onlyStars.Replace(pattern), name)
}

// MatchAnyName is MatchName for several patterns.
func MatchAnyName(patterns []string, name string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool { return MatchName(pattern, name) })
}

// IsName tells whether a name pattern stands only for itself.
func IsName(pattern string) bool { return !strings.ContainsAny(pattern, `*?[\`) }

var (
	onlyStars = strings.NewReplacer(`?`, `\?`, `[`, `\[`, `\`, `\\`)
	// hideSlashes lets * match the slashes of a subject such as google/type/date.proto.
	hideSlashes = strings.NewReplacer("/", "\x00")
)

func matchShell(pattern, name string) bool {
	ok, _ := path.Match(hideSlashes.Replace(pattern), hideSlashes.Replace(name)) // a malformed one matches nothing
	return ok
}

const howToWrite = "give one name for each entry, in which * stands for any text, such as connect-*"

// CheckName refuses a name pattern that is empty or malformed.
func CheckName(pattern string) error {
	if _, err := path.Match(pattern, ""); err != nil || pattern == "" {
		return fmt.Errorf("%.80q is no pattern: %s", pattern, howToWrite)
	}
	return nil
}

const (
	topicCharacters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"
	maxTopicLength  = 249
)

// CheckTopicName also refuses a name pattern that no topic can match.
func CheckTopicName(pattern string) error {
	if err := CheckName(pattern); err != nil {
		return err
	}
	if len(pattern) > maxTopicLength {
		return fmt.Errorf("%.80q is longer than the name of a topic can be: %s", pattern, howToWrite)
	}
	for _, element := range regexp.MustCompile(`(?s)\[(?:\\.|[^\]\\])+\]|\\?.`).FindAllString(pattern, -1) {
		if !strings.ContainsFunc(topicCharacters, func(c rune) bool { return matchShell(element, string(c)) }) {
			return fmt.Errorf("%.80q matches no topic, because none has %q in its name: %s. It is not read as a regular expression", pattern, element, howToWrite)
		}
	}
	return nil
}

// Misread returns the first of some names that a name pattern would match if it were a regular expression, or a list.
func Misread(pattern string, names []string) (name string, found bool) {
	parts := strings.FieldsFunc(pattern, func(r rune) bool { return strings.ContainsRune(",; \t\r\n", r) })
	var expression *Pattern
	if strings.ContainsAny(pattern, `^$|()+\`) || strings.Contains(pattern, ".*") {
		expression, _ = Compile(pattern) // nil if it is none
	}
	for _, name := range names {
		if MatchAnyName(parts, name) || expression != nil && expression.Match(name) {
			return name, true
		}
	}
	return "", false
}
