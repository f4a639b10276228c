package kafka

import (
	"fmt"
	"math"
	"reflect"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// MaxString bounds the bytes of a string in the protocol. The lengths in flexible versions could say
// more, but Kafka and its Java client refuse that. For a longer string, kmsg encodes the whole message
// as nil, and kbin appends nothing.
//
// A request with a longer string is malformed (shape.go), so whatever a request names can be stored,
// passed on and returned. Error messages, which quote such strings, are the only ones that are shortened.
const MaxString = math.MaxInt16

// ErrLongString reports a message that cannot be encoded or decoded because of MaxString.
var ErrLongString = fmt.Errorf("a name or value exceeds the Kafka protocol's limit of %d bytes", MaxString)

// appendResponse encodes a response, and shortens its error messages if it does not fit otherwise.
func appendResponse(dst []byte, resp kmsg.Response) ([]byte, error) {
	if b := resp.AppendTo(dst); b != nil {
		return b, nil
	}
	shortenMessages(reflect.ValueOf(resp).Elem())
	if b := resp.AppendTo(dst); b != nil {
		return b, nil
	}
	return dst, fmt.Errorf("encode the response: %w", ErrLongString)
}

// shortenMessages shortens the error messages at all levels of a response.
func shortenMessages(v reflect.Value) {
	switch {
	case v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Struct:
		for i := range v.Len() {
			shortenMessages(v.Index(i))
		}
	case v.Kind() == reflect.Struct:
		for field, value := range v.Fields() {
			if strings.HasSuffix(field.Name, "ErrorMessage") {
				value.Set(reflect.ValueOf(shortened(value.Interface().(*string))))
			} else {
				shortenMessages(value)
			}
		}
	}
}

// shortened returns an error message that fits. It keeps both ends, because the cause often follows
// the quoted value.
func shortened(message *string) *string {
	const kept = 500
	if message == nil || len(*message) <= MaxString {
		return message
	}
	head := (*message)[:kept]
	tail := (*message)[len(*message)-kept:]
	return new(strings.ToValidUTF8(head+"..."+tail, ""))
}
