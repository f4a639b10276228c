// Package flagvalue makes flags take values as people type them: with units, with yes and no, and
// with ~ in paths. A flag keeps its type, and prints its value as before.
package flagvalue

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"time"

	"github.com/spf13/pflag"

	"github.com/raftsman/raftsman/internal/base/textio"
	"github.com/raftsman/raftsman/internal/base/units"
)

const sizeAnnotation = "raftsman-size"

// Sizes marks integer flags that count bytes, so that they take units. Call it before Wrap.
func Sizes(flags *pflag.FlagSet, names ...string) {
	for _, name := range names {
		if err := flags.SetAnnotation(name, sizeAnnotation, []string{}); err != nil {
			panic(fmt.Sprintf("BUG: %v", err))
		}
	}
}

// IsSize reports whether Sizes has marked a flag.
func IsSize(f *pflag.Flag) bool {
	_, marked := f.Annotations[sizeAnnotation]
	return marked
}

// value converts a text to the form that the flag's own value takes.
type value struct {
	pflag.Value
	plain func(text string) (string, error)
}

// Set implements pflag.Value.
func (v value) Set(text string) error {
	text, err := v.plain(text)
	if err != nil {
		return err
	}
	return v.Value.Set(text)
}

var pathName = regexp.MustCompile(`(^|-)(file|dir|cert|cacert|ca|log|config|program)$|.-key$`)

// Wrap converts all flags of a set, and shows their defaults with units. It may be called again.
func Wrap(flags *pflag.FlagSet) {
	flags.VisitAll(func(f *pflag.Flag) {
		if _, done := f.Value.(value); done {
			return
		}
		if plain := converter(f); plain != nil {
			f.Value, f.DefValue = value{f.Value, plain}, Shown(f, f.DefValue)
		}
	})
}

func converter(f *pflag.Flag) func(string) (string, error) {
	switch kind := f.Value.Type(); kind {
	case "bool":
		return func(text string) (string, error) {
			b, err := units.ParseBool(text)
			return strconv.FormatBool(b), err
		}
	case "duration":
		return func(text string) (string, error) {
			d, err := units.ParseDuration(text)
			return d.String(), err
		}
	case "int", "int16", "int32", "int64":
		parse := units.ParseInt
		if IsSize(f) {
			parse = units.ParseSize
		}
		return integer(parse, map[string]int64{"int": math.MaxInt, "int16": math.MaxInt16, "int32": math.MaxInt32, "int64": math.MaxInt64}[kind])
	case "string":
		if pathName.MatchString(f.Name) {
			return func(text string) (string, error) { return textio.ExpandHome(text), nil }
		}
	}
	return nil
}

func integer(parse func(string) (int64, error), most int64) func(string) (string, error) {
	return func(text string) (string, error) {
		n, err := parse(text)
		if err == nil && (n > most || n < -most-1) {
			err = fmt.Errorf("it must be a whole number from %d to %d", -most-1, most)
		}
		return strconv.FormatInt(n, 10), err
	}
}

// Shown returns a flag's printed value with a unit, if it has one. The flag takes the result.
func Shown(f *pflag.Flag, printed string) string {
	if n, err := strconv.ParseInt(printed, 10, 64); err == nil && IsSize(f) {
		return units.FormatSize(n)
	}
	switch d, err := time.ParseDuration(printed); {
	case err != nil || f.Value.Type() != "duration":
		return printed
	case d == 0:
		return "0"
	default:
		return units.FormatDuration(d)
	}
}
