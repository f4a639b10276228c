package config

import (
	"cmp"
	"math"
	"strings"
)

// InWords returns a value for people: with a unit, or what it stands for.
func InWords(name, value string) string {
	switch n := number(value); {
	case value == "":
		return "none"
	case n == math.MaxInt64, n == math.MaxInt32-8, n < 0 && name == "retention.bytes":
		return "unlimited"
	case n == -2 && strings.HasPrefix(name, "local."):
		return "same as " + strings.TrimPrefix(name, "local.")
	case n == -1 && strings.HasPrefix(name, "remote.copy.lag."):
		return "same as local.retention." + strings.TrimPrefix(name, "remote.copy.lag.")
	case n == -1 && name == "compression.gzip.level":
		return "gzip's default"
	}
	return cmp.Or(WithUnit(name, value), value)
}
