package userinput

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestFilters(t *testing.T) {
	r := &kgo.Record{Key: []byte("user-17"), Value: []byte(`{"total":1234}`), Headers: []kgo.RecordHeader{{Key: "a", Value: []byte("x1")}, {Key: "a", Value: []byte("y2")}, {Key: "b"}}}
	for _, tc := range []struct {
		key, value string
		headers    []string
		want       bool
	}{
		{"", "", nil, true},
		{"ser", "", nil, true},
		{"^user", "", nil, false}, // no regular expression
		{"/^user-1./", "total", nil, true},
		{"user", "/total.:[0-9]{5}/", nil, false},
		{"", "", []string{"a", "b"}, true},
		{"", "", []string{"c"}, false},
		{"", "", []string{"a=y"}, true},
		{"", "", []string{"a=/^.2$/", "a=x1"}, true},
		{"", "", []string{"b=z"}, false},
		{"", "", []string{"b="}, true},
		{"/", "", nil, false},
	} {
		f, err := NewFilter(tc.key, tc.value, tc.headers)
		if err != nil || f.Wants(r) != tc.want {
			t.Errorf("%+v: %v, %v", tc, err, f.Wants(r))
		}
		if f.Wants(&kgo.Record{}) != (tc.key == "" && tc.value == "" && tc.headers == nil) {
			t.Errorf("%+v: wrong of a record that is empty", tc)
		}
	}
	for _, bad := range [][3]string{{"/(/", "", "a"}, {"", "/[/", "a"}, {"", "", "=x"}, {"", "", ""}, {"", "", "a=/(/"}} {
		if _, err := NewFilter(bad[0], bad[1], bad[2:]); err == nil {
			t.Errorf("%q passes", bad)
		}
	}
}
