package units

import (
	"regexp"
	"strconv"
	"strings"
	"time"
)

var (
	// zoneName follows the offset in the times that Java and Go print.
	zoneName = regexp.MustCompile(`(Z|[+-]\d\d:?\d\d)(\[[^\]]+\]| [A-Z]{3,5})$`)
	utcName  = regexp.MustCompile(` ?(UTC|GMT)$`)
	// farDate is how an export writes a timestamp that its producer gave in microseconds or nanoseconds.
	farDate = regexp.MustCompile(`^(\d{5,8})(-\d\d-\d\dT[\d:.]+Z)$`)
)

// ParseDate reads a date with an optional time of day, in the usual forms of ISO 8601 and in that of
// RFC 1123. Without an offset it is in the given zone. Abbreviations such as CST are ambiguous, and
// do not replace an offset.
func ParseDate(text string, zone *time.Location) (t time.Time, hasOffset, ok bool) {
	if t, err := time.ParseInLocation(time.RFC3339, text, zone); err == nil {
		return t, true, true
	}
	if m := farDate.FindStringSubmatch(text); m != nil {
		year, _ := strconv.Atoi(m[1]) // it has only digits
		alike := 2000 + year%400      // the calendar repeats
		t, err := time.Parse(time.RFC3339, strconv.Itoa(alike)+m[2])
		return t.AddDate(year-alike, 0, 0), true, err == nil
	}
	text = utcName.ReplaceAllString(zoneName.ReplaceAllString(strings.ToUpper(strings.TrimSpace(text)), "$1"), "Z")
	for _, layout := range []string{"2006-01-02T15:04:05", time.DateTime, "2006-01-02T15:04", "2006-01-02 15:04", "20060102T150405", "Mon, 2 Jan 2006 15:04:05"} {
		for _, offset := range []string{"", "Z07:00", "Z0700", "Z07", " Z07:00", " Z0700", " Z07"} {
			if t, err := time.ParseInLocation(layout+offset, text, zone); err == nil {
				return t, offset != "", true
			}
		}
	}
	t, err := time.ParseInLocation(time.DateOnly, text, zone)
	return t, false, err == nil
}
