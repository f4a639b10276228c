package units

import (
	"strconv"
	"strings"
	"time"
)

// ParseTime reads RFC 3339, a date with an optional time of day in now's zone, milliseconds
// since 1970, or a duration from now such as -7d.
func ParseTime(text string, now time.Time) (time.Time, bool) {
	text = strings.TrimSpace(text)
	stamp := strings.Replace(text, " ", "T", 1)
	for _, layout := range []string{time.RFC3339Nano, "2006-01-02T15:04Z07:00", "2006-01-02T15:04:05", "2006-01-02T15:04", time.DateOnly} {
		if t, err := time.ParseInLocation(layout, stamp, now.Location()); err == nil {
			return t, true
		}
	}
	if ms, err := strconv.ParseInt(text, 10, 64); err == nil {
		return time.UnixMilli(ms), ms >= 0
	}
	ago, err := ParseDuration(text)
	return now.Add(ago), err == nil
}
