package topicrule

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"ottla/internal/config"
)

// Limit has the values that a Policy allows for one setting: a range, or a list.
type Limit struct {
	Min     string   `json:"min,omitempty" yaml:"min,omitempty"`
	Max     string   `json:"max,omitempty" yaml:"max,omitempty"`
	Allowed []string `json:"allowed,omitempty" yaml:"allowed,omitempty,flow"`
}

// IsZero tells whether the limit names no value.
func (l Limit) IsZero() bool { return l.Min == "" && l.Max == "" && l.Allowed == nil }

func isCount(name string) bool { return name == partitionsName || name == replicasName }

func (l Limit) validate(name string) error {
	key, known := config.Lookup(config.ScopeTopic, name)
	isRange := l.Min != "" || l.Max != ""
	switch {
	case isRange == (len(l.Allowed) > 0):
		return errors.New("give either min and max, or one of them, or a list in allowed")
	case isRange && known && !slices.Contains([]config.Type{config.Short, config.Int, config.Long, config.Double}, key.Type):
		return errors.New("it is not a number, so give a list in allowed")
	}
	for _, value := range append([]string{l.Min, l.Max}, l.Allowed...) {
		if n, err := strconv.Atoi(value); value != "" && !known && (err != nil || n < 1) {
			return fmt.Errorf("%.100q is not a number of at least 1", value)
		}
		if err := config.ValidateTopicConfig(name, value); value != "" && known && err != nil {
			return err
		}
	}
	if l.Min != "" && !l.allows(name, l.Min) {
		return errors.New("min is above max")
	}
	return nil
}

// number orders the values of a setting. A time or size that is -1 or not set has no limit, so it is the highest.
func number(name, value string) (float64, bool) {
	n, err := strconv.ParseFloat(value, 64)
	if (n == -1 || value == "") && config.UnitOf(name) != "" {
		return math.Inf(1), true
	}
	return n, err == nil && !math.IsNaN(n)
}

func (l Limit) allows(name, value string) bool {
	if l.Allowed != nil {
		return slices.ContainsFunc(l.Allowed, func(allowed string) bool { return sameValue(name, allowed, value) })
	}
	n, ok := number(name, value)
	low, _ := number(name, l.Min)
	high, _ := number(name, l.Max)
	return ok && (l.Min == "" || n >= low) && (l.Max == "" || n <= high)
}

// sameValue allows for the spellings that package config accepts, and for any order of a list.
func sameValue(name, a, b string) bool {
	canonical := func(value string) string {
		switch key, _ := config.Lookup(config.ScopeTopic, name); key.Type {
		case config.String:
			return trim(value)
		case config.List:
			items := strings.FieldsFunc(value, func(r rune) bool { return r == ',' || r <= ' ' })
			return strings.Join(slices.Compact(slices.Sorted(slices.Values(items))), ",")
		}
		if n, ok := number(name, trim(value)); ok {
			return fmt.Sprint(n)
		}
		return strings.ToLower(trim(value))
	}
	return canonical(a) == canonical(b)
}

func (l Limit) describe(name string) string {
	low, high := show(name, l.Min), show(name, l.Max)
	switch {
	case l.Allowed != nil:
		var shown []string
		for _, value := range l.Allowed {
			shown = append(shown, show(name, value))
		}
		return strings.Join(shown, " or ")
	case l.Min == "":
		return "at most " + high
	case l.Max == "":
		return "at least " + low
	case l.Min == l.Max:
		return low
	}
	return "from " + low + " to " + high
}

// show gives the number that Kafka's tools take, and what it means.
func show(name, value string) string {
	const longest = math.MaxInt64 / int64(time.Millisecond)
	switch n, _ := strconv.ParseInt(value, 10, 64); {
	case n == -1 && config.UnitOf(name) != "":
		return "-1 (unlimited)"
	case n >= 1000 && n <= longest && config.UnitOf(name) == "ms":
		return fmt.Sprintf("%d (%s)", n, config.FormatDuration(time.Duration(n)*time.Millisecond))
	}
	return fmt.Sprintf("%.100s", cmp.Or(value, "empty"))
}
