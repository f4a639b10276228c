package config

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/raftsman/raftsman/internal/base/suggest"
	"github.com/raftsman/raftsman/internal/base/units"
)

// unitOf tells by a setting's name what it counts: bytes, steps of time, or neither.
func unitOf(name string) (bytes bool, step time.Duration) {
	suffix := name[strings.LastIndexByte(name, '.')+1:]
	return suffix == "bytes", map[string]time.Duration{"ms": time.Millisecond, "minutes": time.Minute, "hours": time.Hour}[suffix]
}

// otherSize matches the sizes whose names do not end in bytes.
var otherSize = regexp.MustCompile(`\.(buffer\.size|throttled\.rate|bytes\.per\.second)$`)

// Plain converts a value that a person typed, such as 7d or 1GiB, to the number that Kafka's
// protocol carries. Any other value is returned as it is.
func Plain(name, value string) (string, error) {
	bytes, step := unitOf(name)
	typed := strings.TrimSpace(value)
	if n, err := units.ParseSize(typed); err == nil && n >= 0 && otherSize.MatchString(name) {
		bytes = true // the node judges other values, such as the empty one of a throttle
	}
	if _, err := strconv.ParseInt(typed, 10, 64); err == nil || !bytes && step == 0 {
		return value, nil
	}
	if strings.Contains(name, "retention.") && (strings.EqualFold(typed, "forever") || strings.EqualFold(typed, "unlimited")) {
		return endless(name), nil
	}
	n, err := units.ParseSize(typed)
	if !bytes {
		n, err = parseSteps(typed, step)
	}
	if err == nil && n < 0 {
		err = Invalid("a value with a unit must not be negative")
	}
	if err != nil {
		return value, invalid("Invalid value %s for configuration %s: %s", value, name, err)
	}
	return strconv.FormatInt(n, 10), nil
}

// Steps converts a duration to the value of an Int setting, and rounds up. A negative one is for ever, which becomes
// the highest value.
func Steps(d, step time.Duration) int64 {
	if d < 0 {
		return math.MaxInt32
	}
	return min(int64((d-1)/step)+1, math.MaxInt32) // adding to d could overflow
}

// endless returns the value of a retention that keeps everything. Kafka allows no negative one for offsets.
func endless(name string) string {
	if name == OffsetsRetention {
		return strconv.Itoa(math.MaxInt32)
	}
	return "-1"
}

func parseSteps(text string, step time.Duration) (int64, error) {
	if n, err := units.ParseInt(text); err == nil {
		return n, nil
	}
	d, err := units.ParseDuration(text)
	if err == nil && d%step != 0 {
		err = fmt.Errorf("it must be a multiple of %s", units.FormatDuration(step))
	}
	return int64(d / step), err
}

// WithUnit returns a value as Plain would take it with a unit, or "" if a unit adds nothing.
func WithUnit(name, value string) string {
	bytes, step := unitOf(name)
	bytes = bytes || otherSize.MatchString(name)
	switch n := number(value); {
	case n == -1 && strings.Contains(name, "retention.") && bytes:
		return "unlimited"
	case n == number(endless(name)) && strings.Contains(name, "retention."):
		return "forever"
	case n <= 0:
	case bytes && units.FormatSize(n) != strconv.FormatInt(n, 10):
		return units.FormatSize(n)
	case step > 0 && n <= math.MaxInt64/int64(step):
		return units.FormatDuration(time.Duration(n) * step)
	}
	return ""
}

// Readable returns a value with a unit, if that means exactly the same.
func Readable(name, value string) string {
	withUnit := WithUnit(name, value)
	if plain, err := Plain(name, withUnit); err == nil && plain == value {
		return withUnit
	}
	return value
}

// TopicHint suggests the topic setting that an unknown name may stand for, as the end of a message.
func TopicHint(name string) string {
	if near := suggest.NearestName(name, topicNames); near != "" && near != name {
		return fmt.Sprintf("; did you mean %s?", near)
	}
	return ""
}
