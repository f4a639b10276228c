package tagged

import (
	"encoding/binary"
	"encoding/json"
	"net/netip"
	"slices"
)

// A codec converts between a field's value and its bytes. decode reports whether the bytes are well formed.
type codec[V any] struct {
	encode func(V) []byte
	decode func([]byte) (V, bool)
}

// asBytes passes a string or a byte slice as it is.
func asBytes[V ~string | ~[]byte]() codec[V] {
	return codec[V]{
		encode: func(value V) []byte { return []byte(value) },
		decode: func(b []byte) (V, bool) { return V(b), true },
	}
}

// asJSON is for types whose values always encode.
func asJSON[V any]() codec[V] {
	return codec[V]{
		encode: func(value V) []byte {
			encoded, _ := json.Marshal(value)
			return encoded
		},
		decode: func(b []byte) (V, bool) {
			var value V
			err := json.Unmarshal(b, &value)
			return value, err == nil
		},
	}
}

// asBigEndian is for types of a fixed size. Further bytes are ignored, so a later release can append fields.
func asBigEndian[V any]() codec[V] {
	return codec[V]{
		encode: func(value V) []byte {
			encoded, _ := binary.Append(nil, binary.BigEndian, value)
			return encoded
		},
		decode: func(b []byte) (V, bool) {
			var value V
			_, err := binary.Decode(b, binary.BigEndian, &value)
			return value, err == nil
		},
	}
}

// limitedTo refuses to decode more than a number of bytes.
func (c codec[V]) limitedTo(size int) codec[V] {
	decode := c.decode
	c.decode = func(b []byte) (value V, ok bool) {
		if len(b) > size {
			return value, false
		}
		return decode(b)
	}
	return c
}

// asConsent is one byte, 1 for yes. Any other value means no.
var asConsent = codec[bool]{
	encode: func(yes bool) []byte {
		if yes {
			return []byte{1}
		}
		return []byte{0}
	},
	decode: func(b []byte) (bool, bool) { return slices.Equal(b, []byte{1}), true },
}

// asAddress is an IP address as text.
var asAddress = codec[netip.Addr]{
	encode: func(address netip.Addr) []byte { return []byte(address.String()) },
	decode: func(b []byte) (netip.Addr, bool) {
		address, err := netip.ParseAddr(string(b))
		return address, err == nil
	},
}

// asOptionalName is empty for nil, and otherwise "=" and the name, which may be empty.
var asOptionalName = codec[*string]{
	encode: func(name *string) []byte {
		if name == nil {
			return nil
		}
		return []byte("=" + *name)
	},
	decode: func(b []byte) (*string, bool) {
		if len(b) == 0 {
			return nil, true
		}
		return new(string(b[1:])), true
	},
}

// asCoverage is a list of 32-bit numbers: Partitions, and then Listed.
var asCoverage = codec[Coverage]{
	encode: func(c Coverage) []byte {
		encoded, _ := binary.Append(nil, binary.BigEndian, append([]int32{c.Partitions}, c.Listed...))
		return encoded
	},
	decode: func(b []byte) (Coverage, bool) {
		if len(b) == 0 || len(b)%4 != 0 {
			return Coverage{}, false
		}
		numbers := make([]int32, len(b)/4)
		_, err := binary.Decode(b, binary.BigEndian, numbers)
		return Coverage{Partitions: numbers[0], Listed: numbers[1:]}, err == nil
	},
}
