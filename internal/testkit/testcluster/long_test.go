package testcluster

import "testing"

// long marks a test that takes much time or CPU for its point. `make test` leaves it to
// `make check`.
func long(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("a long test: `make check` runs it")
	}
}
