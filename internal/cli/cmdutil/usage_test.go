package cmdutil

import (
	"testing"
)

func TestNearest(t *testing.T) {
	names := []string{"brokers", "http", "partitions", "data-dir"}
	for _, tc := range []struct{ name, want string }{
		{"broker", "brokers"},
		{"htpp", "http"},
		{"partition", "partitions"},
		{"datadir", "data-dir"},
		{"http", "http"},
		{"nothing-like-it", ""},
	} {
		if got := nearest(tc.name, names); got != tc.want {
			t.Errorf("nearest(%q) = %q, want %q", tc.name, got, tc.want)
		}
	}
	if got := NearestName("nope", []string{"copy"}); got != "" {
		t.Errorf("%q passes for nope", got)
	}
	for _, tc := range []struct {
		a, b string
		want int
	}{{"", "", 0}, {"", "abc", 3}, {"abc", "", 3}, {"kitten", "sitting", 3}, {"ab", "ba", 2}} {
		if got := edits(tc.a, tc.b); got != tc.want {
			t.Errorf("edits(%q, %q) = %d, want %d", tc.a, tc.b, got, tc.want)
		}
	}
}
