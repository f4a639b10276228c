package securitycmd

import (
	"strings"
	"testing"
)

func TestExtendedKeepsOwnAddressesFirst(t *testing.T) {
	for have, want := range map[string]string{"c": "c a b d e", "lb": "lb a b c d", "u v w x y z": "u v w x y z"} {
		if got := strings.Join(extended(strings.Fields(have), strings.Fields("a b c d e f")), " "); got != want {
			t.Errorf("%s: got %s, want %s", have, got, want)
		}
	}
}
