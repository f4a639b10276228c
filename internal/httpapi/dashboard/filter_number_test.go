package dashboard

import (
	"regexp"
	"slices"
	"testing"
)

func FuzzSplitNumber(f *testing.F) {
	syntax := regexp.MustCompile(`^[-+]?(\d*)(?:\.(\d*))?(?:[eE]([-+]?\d{1,18}))?$`)
	for _, text := range []string{"", ".", "-.5", "+1.", "--1", "1.2.3", "e1", "1e", "1E-03", "1e+-1", "1e1x", "1e123456789012345678", "1e1234567890123456789", "1\n"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		whole, fraction, power, ok := splitNumber(text)
		want := syntax.FindStringSubmatch(text)
		isNumber := want != nil && want[1]+want[2] != ""
		if ok != isNumber || ok && !slices.Equal(want[1:], []string{whole, fraction, power}) {
			t.Errorf("%q: got %q, %q, %q, %t; want %q", text, whole, fraction, power, ok, want)
		}
	})
}
