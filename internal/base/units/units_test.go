package units

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// expect returns a check that want is the parsed value, or a part of the error.
func expect[T any](t *testing.T, parse func(string) (T, error)) func(text, want string) {
	return func(text, want string) {
		t.Helper()
		if got, err := parse(text); err == nil && fmt.Sprint(got) != want || err != nil && (!strings.Contains(want, " ") || !strings.Contains(err.Error(), want)) {
			t.Errorf("%q: got %v, %v; want %s", text, got, err, want)
		}
	}
}

func TestParseInt(t *testing.T) {
	f := expect(t, ParseInt)
	f(" 12\r", "12")
	f("-1", "-1")
	f("1_000", "1000")
	f("0x10", "16")
	f("1e6", "1000000")
	f("3.0", "3")
	f("007", "7")
	f("09", "9")
	f("010", "write 10, or 8")
	f("1.5", "whole number")
	f("1,000", "comma is ambiguous")
	f("1:30", "whole number")
	f("9223372036854775808", "too large")
}

func TestParseSize(t *testing.T) {
	f := expect(t, ParseSize)
	f("1048576", "1048576")
	f("-1", "-1")
	f("1GB", "1000000000")
	f("1GiB", "1073741824")
	f("1.5 mib", "1572864")
	f("512Mi", "536870912")
	f("10k", "10000")
	f("50MiB/s", "52428800")
	f("64\u00a0KiB", "65536")
	f("7 bytes", "7")
	f("1,5GB", "comma is ambiguous")
	f("1GB5MB", "such as")
	f("7d", "such as")
	f("GiB", "such as")
	f("", "such as")
	f("9000000PiB", "too large")
}

func TestParseDuration(t *testing.T) {
	f := expect(t, ParseDuration)
	f("0", "0s")
	f("1h30m", "1h30m0s")
	f("7d", "168h0m0s")
	f("-7d", "-168h0m0s")
	f("1.5D", "36h0m0s")
	f("1w 2d", "216h0m0s")
	f("10 seconds", "10s")
	f("10", "its unit")
	f("1M", "no fixed length")
	f("1y", "no fixed length")
	f("1GiB", "its unit")
	f("99999w", "too large")
}

func TestParseTime(t *testing.T) {
	now := time.Date(2026, 3, 8, 12, 0, 0, 0, time.FixedZone("", 3600))
	for text, want := range map[string]string{
		"2026-03-01T08:00:00Z": "2026-03-01 08:00:00", "2026-03-01 08:00": "2026-03-01 07:00:00", "2026-03-01": "2026-02-28 23:00:00",
		"-7d": "2026-03-01 11:00:00", "-1 day": "2026-03-07 11:00:00", "1700000000000": "2023-11-14 22:13:20", "+1h": "2026-03-08 12:00:00",
		"0": "1970-01-01 00:00:00", "-0": "2026-03-08 11:00:00", "+0": "2026-03-08 11:00:00",
	} {
		if got, err := ParseTime(text, now); err != nil || got.UTC().Format(time.DateTime) != want {
			t.Errorf("%q: got %v, %v", text, got, err)
		}
	}
}

func TestParseDateReadsAFarYear(t *testing.T) {
	const micros = 1799414450000123
	got, _, ok := ParseDate(time.UnixMilli(micros).UTC().Format("2006-01-02T15:04:05.000Z07:00"), time.Local)
	if !ok || got.UnixMilli() != micros {
		t.Errorf("got %v, %t", got, ok)
	}
}

func TestParseTimeRefuses(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	now := time.Date(2026, 3, 8, 12, 0, 0, 0, berlin)
	for text, want := range map[string]string{
		"03/01/2026":       "it must be a time such as",
		"5m":               "write -5m for the past",
		"-5":               "as in -5m",
		"1730":             "milliseconds since 1970",
		"0000":             "milliseconds since 1970",
		"202701050730":     "milliseconds since 1970",
		"20270105073000":   "milliseconds since 1970",
		"+1700000000000":   "needs a unit",
		"1700000000":       "write milliseconds, 1700000000000",
		"17:30":            "write 2026-03-08 17:30",
		"2027-02-30":       "no day 2027-02-30",
		"2027-01-05 7pm":   "with 24 hours",
		"1969-12-31":       "before 1970",
		"2026-03-29 02:30": "the clocks skip this time",
		"2026-10-25 02:30": "write 2026-10-25 02:30:00 +02:00 or 2026-10-25 02:30:00 +01:00",
	} {
		if got, err := ParseTime(text, now); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, %v; want %q", text, got, err, want)
		}
	}
	for _, text := range []string{"2026-03-29 01:59", "2026-03-29 03:00", "2026-10-25 02:30 +01:00", "2026-10-25 03:00", "2026-10-25 01:59:59.5"} {
		got, err := ParseTime(text, now)
		if again, _ := ParseTime(FormatInstant(got), now.UTC()); err != nil || !again.Equal(got) {
			t.Errorf("%q: got %v, %v, which is read again as %v", text, got, err, again)
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, seed := range []string{"1GiB", "1.5 kB", "1w2d3h", "90s", "010", "1e3", "-5ms"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if n, err := ParseSize(text); err == nil {
			if again, err := ParseSize(FormatSize(n)); err != nil || again != n {
				t.Errorf("%d is written as %s, and read as %d, %v", n, FormatSize(n), again, err)
			}
		}
		if d, err := ParseDuration(text); err == nil {
			if again, err := ParseDuration(FormatDuration(d)); err != nil || again != d {
				t.Errorf("%v is written as %s, and read as %v, %v", d, FormatDuration(d), again, err)
			}
		}
	})
}
