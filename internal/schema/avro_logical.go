package schema

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"math/big"
	"regexp"
	"strconv"
	"strings"
	"time"
	"uuid"
)

// maxDigits bounds the precision and scale of a decimal.
const maxDigits = 1000

// setLogical ignores an unknown or invalid logical type, as Avro's specification requires.
func (t *avroType) setLogical(doc map[string]any) {
	name := attribute[string](doc, "logicalType")
	t.precision, t.scale = intAttribute(doc, "precision"), intAttribute(doc, "scale")
	switch {
	case timeTypes[name].kind == t.kind,
		name == "uuid" && (t.size == 16 || t.kind == "string"),
		name == "duration" && t.size == 12,
		name == "big-decimal" && t.kind == "bytes",
		name == "decimal" && (t.kind == "bytes" || t.size > 0) && t.scale >= 0 && max(t.scale, 1) <= t.precision && t.precision <= maxDigits:
		t.logical = name
	}
}

// timeType is a logical type that counts units since 1970 or since midnight.
type timeType struct {
	kind      string
	perSecond int64 // 0: it counts days
	layout    string
}

const (
	clockLayout   = "15:04:05.999999999"
	localLayout   = time.DateOnly + "T" + clockLayout
	secondsPerDay = 24 * 60 * 60
)

var timeTypes = map[string]timeType{
	"date":                   {"int", 0, time.DateOnly},
	"time-millis":            {"int", 1e3, clockLayout},
	"time-micros":            {"long", 1e6, clockLayout},
	"timestamp-millis":       {"long", 1e3, time.RFC3339Nano},
	"timestamp-micros":       {"long", 1e6, time.RFC3339Nano},
	"timestamp-nanos":        {"long", 1e9, time.RFC3339Nano},
	"local-timestamp-millis": {"long", 1e3, localLayout},
	"local-timestamp-micros": {"long", 1e6, localLayout},
	"local-timestamp-nanos":  {"long", 1e9, localLayout},
}

func (t timeType) time(n int64) time.Time {
	if t.perSecond == 0 {
		return time.Unix(n*secondsPerDay, 0).UTC()
	}
	return time.Unix(n/t.perSecond, n%t.perSecond*(1e9/t.perSecond)).UTC()
}

// format returns false for a count that the layout cannot express, such as a year after 9999.
func (t timeType) format(n int64) (string, bool) {
	text := t.time(n).Format(t.layout)
	back, ok := t.parse(text)
	return text, ok && back == n
}

// parse refuses a time that is more precise than the type.
func (t timeType) parse(text string) (int64, bool) {
	at, err := time.Parse(t.layout, strings.Replace(text, " ", "T", 1))
	if t.layout == clockLayout {
		at = at.AddDate(1970, 0, 0)
	}
	n := at.Unix() / secondsPerDay
	if t.perSecond > 0 {
		n = at.Unix()*t.perSecond + int64(at.Nanosecond())/(1e9/t.perSecond)
	}
	return n, err == nil && t.time(n).Equal(at)
}

// durationLayout is ISO 8601 with months, days, seconds and milliseconds.
const durationLayout = "P%dM%dDT%d.%03dS"

// formatBytes returns the text of a bytes or fixed value.
func (t *avroType) formatBytes(b []byte) (string, error) {
	switch t.logical {
	case "uuid":
		return uuid.UUID(b).String(), nil
	case "duration":
		at := binary.LittleEndian.Uint32
		return fmt.Sprintf(durationLayout, at(b), at(b[4:]), at(b[8:])/1000, at(b[8:])%1000), nil
	case "decimal":
		return formatDecimal(b, int64(t.scale))
	case "big-decimal":
		d := avroDecoder{data: b}
		digits, scale := d.take(d.long()), d.long()
		if d.err != nil || len(d.data) > 0 {
			return "", errTruncated
		}
		return formatDecimal(digits, scale)
	}
	return base64.StdEncoding.EncodeToString(b), nil
}

// parseBytes reads what formatBytes returns.
func (t *avroType) parseBytes(text string) ([]byte, bool) {
	switch t.logical {
	case "uuid":
		id, err := uuid.Parse(text)
		return id[:], err == nil
	case "duration":
		var months, days, seconds, millis uint32
		_, err := fmt.Sscanf(text, durationLayout, &months, &days, &seconds, &millis)
		put := binary.LittleEndian.AppendUint32
		b := put(put(put(nil, months), days), seconds*1000+millis)
		back, _ := t.formatBytes(b)
		return b, err == nil && back == text
	case "decimal":
		n, ok := unscaled(text, t.scale)
		if !ok || n.CmpAbs(pow10(t.precision)) >= 0 {
			return nil, false
		}
		return twosComplement(n, t.size), true
	case "big-decimal":
		scale := scaleOf(text)
		n, ok := unscaled(text, scale)
		if !ok {
			return nil, false
		}
		return binary.AppendVarint(appendSized(nil, twosComplement(n, 0)), int64(scale)), true
	}
	b, err := base64.StdEncoding.DecodeString(text)
	return b, err == nil
}

func formatDecimal(b []byte, scale int64) (string, error) {
	if len(b) > maxDigits/2 || scale > maxDigits || scale < -maxDigits {
		return "", fmt.Errorf("a decimal has more than %d digits", maxDigits)
	}
	n := new(big.Int).SetBytes(b)
	if len(b) > 0 && b[0] >= 0x80 {
		n.Sub(n, new(big.Int).Lsh(big.NewInt(1), uint(8*len(b))))
	}
	if scale < 0 {
		return fmt.Sprintf("%de%d", n, -scale), nil
	}
	return new(big.Rat).SetFrac(n, pow10(int(scale))).FloatString(int(scale)), nil
}

var decimalSyntax = regexp.MustCompile(`^[-+]?\d+(?:\.(\d+))?(?:[eE]([-+]?\d{1,4}))?$`)

// scaleOf counts the decimal places that a number is written with.
func scaleOf(text string) int {
	m := decimalSyntax.FindStringSubmatch(text)
	if m == nil {
		return 0
	}
	exponent, _ := strconv.Atoi(m[2])
	return len(m[1]) - exponent
}

// unscaled multiplies a number by 10^scale. It returns false unless the product is whole.
func unscaled(text string, scale int) (*big.Int, bool) {
	if len(text) > 2*maxDigits || !decimalSyntax.MatchString(text) {
		return nil, false
	}
	r, _ := new(big.Rat).SetString(text)
	r.Mul(r, new(big.Rat).SetFrac(pow10(max(scale, 0)), pow10(max(-scale, 0))))
	return r.Num(), r.IsInt()
}

func pow10(n int) *big.Int { return new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(n)), nil) }

// twosComplement returns n in big-endian order, in at least size bytes.
func twosComplement(n *big.Int, size int) []byte {
	if n.Sign() >= 0 {
		return n.FillBytes(make([]byte, max(size, n.BitLen()/8+1)))
	}
	b := twosComplement(new(big.Int).Not(n), size)
	for i := range b {
		b[i] = ^b[i]
	}
	return b
}
