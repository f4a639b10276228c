package dashboard

import (
	"cmp"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/raftsman/raftsman/internal/base/units"
)

type operandKind int

const (
	textKind operandKind = iota
	numberKind
	dateKind // with or without a time of day
	clockKind
	durationKind
)

// operand is the value of one side of a comparison. The zero operand is text.
type operand struct {
	kind operandKind
	at   time.Time // of a date, a time of day or a duration

	// A number is sign × 0.digits × 10^exponent, so that none is rounded.
	sign     int
	digits   string // without zeros at either end
	exponent int64
	code     bool // written like 007, +49 or the hexadecimal 12e3, where the spelling may matter
}

const maxTimeLength = 80

// maxExponentDigits fit into an int64.
const maxExponentDigits = 18

func parseOperand(text string) operand {
	if n, ok := parseNumber(text); ok {
		return n
	}
	if len(text) > maxTimeLength || !strings.ContainsAny(text, "0123456789") {
		return operand{}
	}
	if i := strings.IndexByte(text, ':'); i == 1 || i == 2 {
		for _, layout := range []string{time.TimeOnly, "15:04", "15:04:05Z07:00", "15:04Z07:00"} {
			if at, err := time.Parse(layout, text); err == nil {
				return operand{kind: clockKind, at: at}
			}
		}
	} else if strings.ContainsAny(text, ":T") { // ParseDate is slow to refuse a text
		if at, _, ok := units.ParseDate(text, time.UTC); ok {
			return operand{kind: dateKind, at: at}
		}
	} else if at, err := time.Parse(time.DateOnly, text); err == nil {
		return operand{kind: dateKind, at: at}
	} else if d, err := time.ParseDuration(text); err == nil {
		return operand{kind: durationKind, at: time.Time{}.Add(d)}
	}
	return operand{}
}

func parseNumber(text string) (operand, bool) {
	n := operand{kind: numberKind, sign: 1}
	if strings.HasPrefix(text, "-") {
		n.sign = -1
	}
	switch strings.TrimLeft(text, "+-") {
	case "Infinity", "Inf", "inf":
		n.exponent, n.code = math.MaxInt64, true
		return n, true
	}
	whole, fraction, power, ok := splitNumber(text)
	if !ok {
		return operand{}, false
	}
	digits := strings.TrimLeft(whole+fraction, "0")
	if digits == "" {
		n.sign = 0
	}
	exponent, _ := strconv.ParseInt(cmp.Or(power, "0"), 10, 64) // it fits
	n.digits, n.exponent = strings.TrimRight(digits, "0"), exponent+int64(len(digits)-len(fraction))
	n.code = text[0] == '+' || len(whole) > 1 && whole[0] == '0' || power != "" && !strings.ContainsAny(text, ".+-")
	return n, true
}

// splitNumber takes a decimal number such as -1.5e+3. The digits before the point or those after it may be missing.
func splitNumber(text string) (whole, fraction, power string, ok bool) {
	whole, rest := cutDigits(withoutSign(text))
	if afterPoint, found := strings.CutPrefix(rest, "."); found {
		fraction, rest = cutDigits(afterPoint)
	}
	if rest != "" && (rest[0] == 'e' || rest[0] == 'E') {
		var digits string
		power = rest[1:]
		digits, rest = cutDigits(withoutSign(power))
		if digits == "" || len(digits) > maxExponentDigits {
			return "", "", "", false
		}
	}
	return whole, fraction, power, rest == "" && len(whole)+len(fraction) > 0
}

func withoutSign(text string) string {
	if text != "" && (text[0] == '+' || text[0] == '-') {
		return text[1:]
	}
	return text
}

func cutDigits(text string) (digits, rest string) {
	rest = strings.TrimLeftFunc(text, func(r rune) bool { return r >= '0' && r <= '9' })
	return text[:len(text)-len(rest)], rest
}

// compare orders two operands of the same kind, other than text.
func (a operand) compare(b operand) int {
	if a.kind != numberKind {
		return a.at.Compare(b.at)
	}
	return cmp.Or(cmp.Compare(a.sign, b.sign), a.sign*cmp.Or(cmp.Compare(a.exponent, b.exponent), strings.Compare(a.digits, b.digits)))
}
