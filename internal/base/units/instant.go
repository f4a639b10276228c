package units

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A number of milliseconds in this range is a time from 2001 to 2286. Others are seconds, or dates and times without separators.
const leastMillis, mostMillis = 1e12, 1e13

var (
	errTime = errors.New("it must be a time such as 2026-11-21 08:00, 2026-11-21T08:00:00Z, -15m, -7d or milliseconds since 1970")

	isoDate   = regexp.MustCompile(`^\d{4}-\d\d-\d\d`)
	timeOfDay = regexp.MustCompile(`^\d\d?:\d\d(:\d\d)?$`)
)

// ParseTime reads an instant: a date as ParseDate does, by default in now's zone, milliseconds since 1970, or
// a signed duration from now such as -7d. It refuses a text that could mean two instants.
func ParseTime(text string, now time.Time) (time.Time, error) {
	t, err := parseTime(strings.TrimSpace(text), now)
	if err != nil {
		return time.Time{}, err
	}
	return t.In(now.Location()), CheckInstant(t)
}

// CheckInstant refuses a time that no record can have. In Kafka's protocol, a negative one has another meaning.
func CheckInstant(t time.Time) error {
	if t.UnixMilli() < 0 {
		return errors.New("it is before 1970: use a later time, or the start")
	}
	return nil
}

// IsMillis reports whether a number is plausible as milliseconds since 1970.
func IsMillis(n int64) bool { return n >= leastMillis && n < mostMillis }

// FormatInstant writes a time with its zone's offset, in a form that ParseTime reads.
func FormatInstant(t time.Time) string { return t.Format("2006-01-02 15:04:05.999 -07:00") }

func parseTime(text string, now time.Time) (time.Time, error) {
	if t, hasOffset, ok := ParseDate(text, now.Location()); ok && hasOffset {
		return t, nil
	} else if ok {
		return t, checkClockChange(text, t)
	}
	switch text {
	case "0":
		return time.UnixMilli(0), nil
	case "-0", "+0":
		return now, nil
	}
	if ms, err := strconv.ParseInt(text, 10, 64); err == nil {
		return time.UnixMilli(ms), checkMillis(text, ms)
	}
	d, err := ParseDuration(text)
	switch {
	case err != nil:
		return time.Time{}, whyNoTime(text, now)
	case d > 0 && text[0] != '+':
		return time.Time{}, fmt.Errorf("a duration needs a sign: write -%s for the past, or +%[1]s for the future", text)
	}
	return now.Add(d), nil
}

func checkMillis(text string, ms int64) error {
	switch {
	case text[0] == '-', text[0] == '+':
		return fmt.Errorf("a duration needs a unit, as in %sm or %[1]sh", text)
	case IsMillis(ms):
		return nil
	case ms >= leastMillis/1000 && ms < mostMillis/1000:
		return fmt.Errorf("it looks like seconds since 1970: write milliseconds, %d000", ms)
	}
	return errors.New("a number counts milliseconds since 1970, and this one is not between 2001 and 2286: write a time such as 2026-11-21 17:30, or -15m")
}

// checkClockChange refuses a local time that the clocks of t's zone skip or repeat.
func checkClockChange(text string, t time.Time) error {
	typed, _, _ := ParseDate(text, time.UTC)
	var readings []string
	for _, near := range []time.Time{t.Add(-Day), t, t.Add(Day)} {
		_, offset := near.Zone()
		reading := typed.Add(-time.Duration(offset) * time.Second).In(t.Location())
		if _, actual := reading.Zone(); actual == offset {
			readings = append(readings, FormatInstant(reading))
		}
	}
	readings = slices.Compact(readings)
	switch len(readings) {
	case 0:
		return errors.New("the clocks skip this time when they go forward: choose another, or add an offset such as +01:00")
	case 1:
		return nil
	}
	return fmt.Errorf("this time occurs twice, because the clocks go back: write %s", strings.Join(readings, " or "))
}

func whyNoTime(text string, now time.Time) error {
	if timeOfDay.MatchString(text) {
		return fmt.Errorf("it has no date: write %s %s for today", now.Format(time.DateOnly), text)
	}
	if date := isoDate.FindString(text); date != "" {
		if _, err := time.Parse(time.DateOnly, date); err != nil {
			return fmt.Errorf("the calendar has no day %s: write year-month-day", date)
		}
		return fmt.Errorf("write the time of day with 24 hours, and a zone as an offset: %s 17:30, or %[1]s 17:30 +01:00", date)
	}
	return errTime
}
