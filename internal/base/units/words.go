package units

import (
	"fmt"
	"time"
)

// FormatDuration writes a duration exactly, without parts that are zero: 7d, 1h30m, 500ms.
func FormatDuration(d time.Duration) string {
	if d < time.Minute {
		return d.String()
	}
	var text string
	for _, unit := range []struct {
		length time.Duration
		name   string
	}{{Day, "d"}, {time.Hour, "h"}, {time.Minute, "m"}} {
		if d >= unit.length {
			text += fmt.Sprintf("%d%s", d/unit.length, unit.name)
			d %= unit.length
		}
	}
	if d > 0 {
		text += d.String()
	}
	return text
}

// Span rounds a duration as people say it: 45s, 4m, 3h20m, 2d5h.
func Span(d time.Duration) string { return SpanSeconds(d.Seconds()) }

// SpanSeconds is Span for an estimate, which may exceed a time.Duration. It shows at most a century.
func SpanSeconds(seconds float64) string {
	const century = 100 * 365 * Day
	switch d := time.Duration(min(max(seconds, 0), century.Seconds()) * float64(time.Second)); {
	case d < 90*time.Second:
		return fmt.Sprintf("%ds", d.Round(time.Second)/time.Second)
	case d < 90*time.Minute:
		return fmt.Sprintf("%dm", d.Round(time.Minute)/time.Minute)
	case d < 2*Day:
		return FormatDuration(d.Round(time.Minute))
	default:
		return FormatDuration(d.Round(time.Hour))
	}
}
