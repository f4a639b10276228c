package flagvalue

import (
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"
)

func flags() *pflag.FlagSet {
	f := pflag.NewFlagSet("", pflag.ContinueOnError)
	f.Int32("limit", 1<<20, "")
	f.Int("count", 0, "")
	f.Duration("keep", 168*time.Hour, "")
	f.Duration("wait", 0, "")
	f.Bool("on", false, "")
	f.String("data-dir", "", "")
	f.String("key", "", "")
	Sizes(f, "limit")
	Wrap(f)
	Wrap(f)
	return f
}

func TestValues(t *testing.T) {
	t.Setenv("HOME", "/home/a")
	for _, tc := range []struct{ name, typed, want string }{
		{"limit", "1GiB", "1073741824"},
		{"limit", "1000", "1000"},
		{"limit", "2GiB", "to 2147483647"},
		{"count", "1_000", "1000"},
		{"count", "1k", "whole number"},
		{"count", "010", "ambiguous"},
		{"keep", "1d12h", "36h0m0s"},
		{"keep", "10", "with its unit"},
		{"on", "yes", "true"},
		{"on", "Off", "false"},
		{"data-dir", "~/data", "/home/a/data"},
		{"key", "~/data", "~/data"},
	} {
		f := flags()
		err := f.Set(tc.name, tc.typed)
		if got := f.Lookup(tc.name).Value.String(); err == nil && got != tc.want || err != nil && !strings.Contains(err.Error(), tc.want) {
			t.Errorf("--%s %s: got %s, %v; want %s", tc.name, tc.typed, got, err, tc.want)
		}
	}
}

func TestHelpKeepsTypesAndShowsUnits(t *testing.T) {
	want := "--count int --data-dir string --keep duration (default 7d) --key string --limit int32 (default 1MiB) --on --wait duration"
	if got := strings.Join(strings.Fields(flags().FlagUsages()), " "); got != want {
		t.Errorf("got %s", got)
	}
}
