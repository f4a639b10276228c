package config

import (
	"math"
	"slices"
	"strconv"
	"strings"
)

// Normal returns the entry with its value as Kafka describes it. Tools compare that with their own
// rendering, to see whether they have to alter it. Synonyms stay as they were typed.
func (e Entry) Normal() Entry {
	e.Value = e.Def.Type.normal(e.Value)
	return e
}

// normal leaves a value that is not of the type as it is.
func (t Type) normal(value string) string {
	value = strings.TrimSpace(value)
	if t.check(value) != nil {
		return value
	}
	switch t {
	case Boolean:
		return strings.ToLower(value)
	case Int, Short, Long:
		return strconv.FormatInt(number(value), 10)
	case Double:
		f, _ := strconv.ParseFloat(value, 64)
		return javaDouble(f)
	case List:
		seen := make(map[string]bool)
		return strings.Join(slices.DeleteFunc(Items(value), func(item string) bool {
			repeated := seen[item]
			seen[item] = true
			return repeated
		}), ",")
	}
	return value
}

// javaDouble writes a number as Java's Double.toString does.
func javaDouble(f float64) string {
	format := byte('f')
	if size := math.Abs(f); size != 0 && (size < 1e-3 || size >= 1e7) {
		format = 'E'
	}
	digits, exponent, scientific := strings.Cut(strconv.FormatFloat(f, format, -1, 64), "E")
	if !strings.Contains(digits, ".") {
		digits += ".0"
	}
	if scientific {
		return digits + "E" + strconv.FormatInt(number(exponent), 10)
	}
	return digits
}
