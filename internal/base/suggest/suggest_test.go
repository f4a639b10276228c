package suggest

import (
	"os/exec"
	"testing"
)

func TestMisspelt(t *testing.T) {
	names := []string{"orders", "billing-eu", "events-1", "shardA", "logs"}
	for name, want := range map[string]string{
		"ordrs": "orders", "ordres": "orders", "oorders": "orders", "order": "orders", "Orders": "orders", "biling-eu": "billing-eu",
		"orders2": "", "ordersB": "", "billing-us": "", "billing-ev": "", "events-2": "", "events_1": "", "shardB": "", "lags": "", "orders": "",
	} {
		if got := Misspelt(name, names); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}

func TestQuoteSurvivesTheShell(t *testing.T) {
	for _, text := range []string{"plain", "", "a b", "it's", "$(echo x)", "`echo x`", "a\nb", "\x1b[2J'\\", "\u202eabc", "\xff", "*", "~", "é;"} {
		quoted := Quote(text)
		for _, r := range quoted {
			if r < ' ' || r == '\u202e' {
				t.Errorf("%q is quoted as %q", text, quoted)
			}
		}
		if out, err := exec.Command("bash", "-c", "printf '[%s]' "+quoted).Output(); err != nil || string(out) != "["+text+"]" {
			t.Errorf("%q: the shell reads %s as %q, %v", text, quoted, out, err)
		}
	}
	if got := Operand("--help"); got != "-- --help" {
		t.Errorf("got %s", got)
	}
}
