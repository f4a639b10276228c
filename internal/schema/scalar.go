package schema

import (
	"encoding/base64"
	"fmt"
	"math/big"
	"regexp"
	"strconv"
)

// The objects that Decode returns for one number or time.
var (
	wrappedJSON = regexp.MustCompile(`^\{"(?:int|long|float|double|bytes|value)":("[^"]*"|[-+.\de]+)\}$`) // a union's branch, or google.type.Decimal
	decimalJSON = regexp.MustCompile(`^\{"value":"([^"]*)","precision":\d+,"scale":(-?\d{1,4})\}$`)
	moneyJSON   = regexp.MustCompile(`^\{"currency_code":"\w*","units":"(-?\d{1,19})","nanos":(-?\d{1,9})\}$`)
	dateJSON    = regexp.MustCompile(`^\{"year":(\d+),"month":(\d+),"day":(\d+)\}$`)
)

// Scalar takes a value within r.JSON. For an object that stands for a number or a time it returns
// that as a JSON number or string. It returns any other value unchanged.
func (r Result) Scalar(value []byte) []byte {
	if r.Format != Avro && r.Format != Protobuf || value[0] != '{' {
		return value
	}
	integer := func(digits []byte) int64 {
		n, _ := strconv.ParseInt(string(digits), 10, 64)
		return n
	}
	if m := wrappedJSON.FindSubmatch(value); m != nil {
		return m[1]
	}
	if m := dateJSON.FindSubmatch(value); m != nil {
		return fmt.Appendf(nil, `"%04d-%02d-%02d"`, integer(m[1]), integer(m[2]), integer(m[3]))
	}
	if m := moneyJSON.FindSubmatch(value); m != nil {
		return []byte(new(big.Rat).Add(big.NewRat(integer(m[1]), 1), big.NewRat(integer(m[2]), 1e9)).FloatString(9))
	}
	if m := decimalJSON.FindSubmatch(value); m != nil {
		if digits, err := base64.StdEncoding.DecodeString(string(m[1])); err == nil {
			if text, err := formatDecimal(digits, integer(m[2])); err == nil {
				return []byte(text)
			}
		}
	}
	return value
}
