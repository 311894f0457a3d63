package cli

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"ottla/internal/client"
	"ottla/internal/timetext"
)

// Duration sets a default, and returns the value of a flag that takes the units of configs.
func Duration(p *time.Duration, value time.Duration) pflag.Value {
	*p = value
	return (*durationValue)(p)
}

type durationValue time.Duration

func (d *durationValue) Type() string { return "duration" }

func (d *durationValue) String() string {
	if *d == 0 {
		return "0" // --help then shows no default
	}
	return time.Duration(*d).String()
}

func (d *durationValue) Set(text string) error {
	value, err := timetext.ParseDuration(text)
	*d = durationValue(value)
	return err
}

// byteSize is Duration for a number of bytes.
func byteSize[T int | int32 | int64](p *T, value T) pflag.Value {
	*p = value
	return sizeValue[T]{p}
}

type sizeValue[T int | int32 | int64] struct{ bytes *T }

func (s sizeValue[T]) Type() string   { return fmt.Sprintf("%T", *s.bytes) }
func (s sizeValue[T]) String() string { return strconv.FormatInt(int64(*s.bytes), 10) }

func (s sizeValue[T]) Set(text string) error {
	n, err := parseSize(text)
	if err == nil && int64(T(n)) != n {
		return errors.New("it is too large: give less than 2 GiB")
	}
	*s.bytes = T(n)
	return err
}

func parseSize(text string) (int64, error) {
	number, badUnit := client.ParseConfigValue("flag.bytes", text)
	n, err := strconv.ParseInt(number, 0, 64)
	if badUnit != nil || err != nil {
		return 0, errors.New("give a number of bytes, or a size such as 512KiB or 2GB")
	}
	return n, nil
}

// shortSize matches the forms that --throttle has taken since the first release, such as 50M.
var shortSize = regexp.MustCompile(`^(\d+)([KMGT]?)I?B?$`)

// inCommonUnits rewrites a short size. Scripts rely on powers of 1024, also in 50MB.
func inCommonUnits(text string) string {
	switch m := shortSize.FindStringSubmatch(strings.ToUpper(text)); {
	case m == nil:
		return text
	case m[2] == "":
		return m[1] + "B"
	default:
		return m[1] + m[2] + "iB"
	}
}
