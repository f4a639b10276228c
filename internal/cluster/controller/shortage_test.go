package controller

import "testing"

func TestMissingSpaceIsRoundedUp(t *testing.T) {
	for bytes, want := range map[int64]string{
		0:          "0 B",
		7:          "7 B",
		101:        "110 B",
		1023:       "1.0 KiB",
		1 << 20:    "1.0 MiB",
		1<<20 + 1:  "1.1 MiB",
		3 << 29:    "1.5 GiB",
		10<<30 - 1: "10 GiB",
		80 << 30:   "80 GiB",
		80<<30 + 1: "81 GiB",
		151 << 30:  "160 GiB",
		1001 << 30: "1010 GiB",
		1021 << 30: "1.0 TiB",
	} {
		if got := roundedUp(bytes); got != want {
			t.Errorf("%d bytes: got %s, want %s", bytes, got, want)
		}
	}
}
