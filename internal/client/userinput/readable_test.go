package userinput

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A filter may skip a value's readable form only where that cannot have a match.
func FuzzFilterSearchesReadableJSON(f *testing.F) {
	for _, pattern := range []string{"é", `"a"`, `"a":1`, "[1", "1,2", "<U+002C>2", "1 2", "/a.:1/", "0x61"} {
		f.Add(pattern, []byte(` { "a" : 1, "b" : [ 1 , 2 ] }`))
		f.Add(pattern, []byte(`{"\u0061":"\u00e9"}`))
	}
	f.Fuzz(func(t *testing.T, text string, value []byte) {
		p, err := ParsePattern("value", text)
		if err != nil || p == nil {
			return
		}
		filter := Filter{Value: p}
		if got, want := filter.Wants(&kgo.Record{Value: value}), p.Matches(value) || p.Matches(StoredJSON(value)); got != want {
			t.Errorf("%q in %q: got %t", text, value, got)
		}
	})
}
