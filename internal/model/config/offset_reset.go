package config

import (
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// byDuration matches the ISO 8601 durations that Java reads. Each part may have a sign.
var byDuration = regexp.MustCompile(`^by_duration:(?i)([-+]?)P(?:([-+]?\d{1,18})D)?(?:T(?:([-+]?\d{1,18})H)?(?:([-+]?\d{1,18})M)?(?:([-+]?\d{1,18}(?:[.,]\d{0,9})?)S)?)?$`)

// resetAge reads a value such as by_duration:PT1H. It caps the age at 146 years, which is before any record.
func resetAge(value string) (age time.Duration, ok bool) {
	parts := byDuration.FindStringSubmatch(value)
	if parts == nil || strings.ContainsAny(value[len(value)-1:], "PpTt") {
		return 0, false
	}
	var sum float64
	for i, unit := range []time.Duration{24 * time.Hour, time.Hour, time.Minute, time.Second} {
		n, _ := strconv.ParseFloat(strings.Replace(parts[i+2], ",", ".", 1), 64) // 0 if it is absent
		sum += n * float64(unit)
	}
	if parts[1] == "-" {
		sum = -sum
	}
	return time.Duration(min(max(math.Round(sum), 0), 1<<62)), sum >= 0
}

func offsetReset(value string) error {
	if _, ok := resetAge(value); !ok && value != "earliest" && value != "latest" {
		return invalid("Use earliest, latest, or by_duration: with an ISO 8601 duration that is not negative, such as by_duration:PT1H")
	}
	return nil
}
