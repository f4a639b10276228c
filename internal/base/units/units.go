// Package units reads and writes numbers, sizes and durations as people type them.
package units

import (
	"errors"
	"fmt"
	"math/big"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// Day and Week have a fixed length, whatever the calendar does.
const (
	Day  = 24 * time.Hour
	Week = 7 * Day
)

var (
	errInteger  = errors.New("it must be a whole number")
	errSize     = errors.New("it must be a number of bytes, or a size such as 64KiB, 500MB or 1GiB")
	errDuration = errors.New("it must be a number with its unit, such as 500ms, 10s, 2m, 12h or 7d")
	errRange    = errors.New("it is too large")
	errComma    = errors.New("a comma is ambiguous: write decimals with a point, and no separators")

	leadingZero = regexp.MustCompile(`^[+-]?0[0-9]+$`)
	decimal     = regexp.MustCompile(`^[+-]?[0-9]+(\.[0-9]*)?([eE]\+?[0-9]{1,2})?$`)
	quantity    = regexp.MustCompile(`^([0-9][0-9_]{0,30}(?:\.[0-9]{0,30})?|\.[0-9]{1,30})[ \x{a0}]*([A-Za-zµμ]+)[ \x{a0}]*`)
)

// ParseInt reads a whole number in Go's or YAML's notation, such as 1_000, 0x10 or 1e6. A leading
// zero is refused where the octal and the decimal reading differ.
func ParseInt(text string) (int64, error) {
	text = strings.TrimSpace(text)
	n, err := strconv.ParseInt(text, 0, 64)
	if leadingZero.MatchString(text) {
		plain, plainErr := strconv.ParseInt(text, 10, 64)
		if err == nil && n != plain {
			return 0, fmt.Errorf("a leading zero is ambiguous: write %d, or %d if you meant octal", plain, n)
		}
		n, err = plain, plainErr
	}
	switch {
	case err == nil:
		return n, nil
	case decimal.MatchString(text):
		if exact, ok := new(big.Rat).SetString(text); ok && exact.IsInt() {
			return whole(exact)
		}
	case strings.Contains(text, ","):
		return 0, fmt.Errorf("%w; %w", errInteger, errComma)
	}
	return 0, errInteger
}

// whole rounds towards zero.
func whole(r *big.Rat) (int64, error) {
	n := new(big.Int).Quo(r.Num(), r.Denom())
	if !n.IsInt64() {
		return 0, errRange
	}
	return n.Int64(), nil
}

// sum reads terms of a number and a unit, with one sign before all of them.
func sum(text string, most int, unit func(name string) (int64, error), malformed error) (int64, error) {
	if strings.Contains(text, ",") {
		return 0, fmt.Errorf("%w; %w", malformed, errComma)
	}
	rest, negative := strings.CutPrefix(text, "-")
	if !negative {
		rest = strings.TrimPrefix(rest, "+")
	}
	total := new(big.Rat)
	for terms := 0; terms == 0 || rest != ""; terms++ {
		m := quantity.FindStringSubmatch(rest)
		if m == nil || terms == most {
			return 0, malformed
		}
		scale, err := unit(m[2])
		if err != nil {
			return 0, err
		}
		n, ok := new(big.Rat).SetString(strings.ReplaceAll(m[1], "_", ""))
		if !ok {
			return 0, malformed
		}
		total.Add(total, n.Mul(n, big.NewRat(scale, 1)))
		rest = rest[len(m[0]):]
	}
	if negative {
		total.Neg(total)
	}
	return whole(total)
}

// ParseSize reads a number of bytes, or a size: kB, MB, GB and TB count in thousands, and KiB, MiB,
// GiB and TiB in 1,024s. The B and a trailing /s are optional, and case does not matter.
func ParseSize(text string) (int64, error) {
	text = strings.TrimSuffix(strings.TrimSpace(text), "/s")
	if n, err := ParseInt(text); !errors.Is(err, errInteger) {
		return n, err
	}
	return sum(text, 1, sizeUnit, errSize)
}

func sizeUnit(name string) (int64, error) {
	name = strings.ToLower(name)
	if name == "b" || name == "byte" || name == "bytes" {
		return 1, nil
	}
	prefix, binary := strings.CutSuffix(strings.TrimSuffix(name, "b"), "i")
	power := strings.Index("kmgtp", prefix) + 1
	if len(prefix) != 1 || power == 0 {
		return 0, errSize
	}
	if binary {
		return 1 << (10 * power), nil
	}
	return new(big.Int).Exp(big.NewInt(1000), big.NewInt(int64(power)), nil).Int64(), nil
}

// FormatSize writes a size exactly, in the largest unit that divides it.
func FormatSize(n int64) string {
	best, name := int64(1), ""
	for _, unit := range []string{"kB", "KiB", "MB", "MiB", "GB", "GiB", "TB", "TiB"} {
		if scale, _ := sizeUnit(unit); n > 0 && n%scale == 0 {
			best, name = scale, unit
		}
	}
	return strconv.FormatInt(n/best, 10) + name
}

// ParseDuration reads what time.ParseDuration reads, and also days, weeks, spaces and unit names in
// full: 7d, 1h 30m, 2 weeks. Only 0 needs no unit.
func ParseDuration(text string) (time.Duration, error) {
	text = strings.TrimSpace(text)
	if d, err := time.ParseDuration(text); err == nil {
		return d, nil
	}
	n, err := sum(text, 8, durationUnit, errDuration)
	return time.Duration(n), err
}

var durationUnits = map[time.Duration]string{
	time.Nanosecond: " ns ", time.Microsecond: " us µs μs ", time.Millisecond: " ms msec millis millisecond milliseconds ",
	time.Second: " s sec secs second seconds ", time.Minute: " m min mins minute minutes ", time.Hour: " h hr hrs hour hours ",
	Day: " d day days ", Week: " w week weeks ",
}

func durationUnit(name string) (int64, error) {
	lower := strings.ToLower(name)
	if name == "M" || strings.Contains(" mo month months y yr year years ", " "+lower+" ") {
		return 0, errors.New("months and years have no fixed length: use days, such as 30d or 365d, or m for minutes")
	}
	for d, names := range durationUnits {
		if strings.Contains(names, " "+lower+" ") {
			return int64(d), nil
		}
	}
	return 0, errDuration
}

// ParseBool also takes YAML 1.1's yes, no, on and off.
func ParseBool(text string) (bool, error) {
	switch strings.ToLower(strings.TrimSpace(text)) {
	case "true", "t", "1", "yes", "y", "on":
		return true, nil
	case "false", "f", "0", "no", "n", "off":
		return false, nil
	}
	return false, errors.New("it must be true or false")
}
