package cmdutil

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/testkit/clitest"
)

func TestBrokersComeFromFlagThenEnvironment(t *testing.T) {
	for _, tc := range []struct{ flag, env, want string }{
		{"", "", "127.0.0.1:9092"},
		{"", "a:1, b:2,", "a:1 b:2"},
		{"c:3,d:4", "a:1", "c:3 d:4"},
	} {
		clitest.ClearEnv(t)
		t.Setenv("RAFTSMAN_BROKERS", tc.env)
		var k KafkaFlags
		cmd := &cobra.Command{}
		k.Bind(cmd)
		if tc.flag != "" {
			if err := cmd.Flags().Set("brokers", tc.flag); err != nil {
				t.Fatal(err)
			}
		}
		got, err := k.Addresses(cmd)
		if err != nil || strings.Join(got, " ") != tc.want {
			t.Errorf("flag %q, environment %q: got %q, %v; want %s", tc.flag, tc.env, got, err, tc.want)
		}
	}
}

func TestHTTPURL(t *testing.T) {
	for _, tc := range []struct{ addr, want string }{
		{"127.0.0.1:8080", "http://127.0.0.1:8080/readyz"},
		{"http://h:1/", "http://h:1/readyz"},
		{"https://h", "https://h/readyz"},
		{"[::1]:8080", "http://[::1]:8080/readyz"},
		{"ftp://h", ""},
		{"", ""},
		{"http://h:port", ""},
	} {
		got, err := dial.URL(tc.addr, "/readyz")
		if got != tc.want || (err != nil) != (tc.want == "") {
			t.Errorf("%q: got %q, %v; want %q", tc.addr, got, err, tc.want)
		}
	}
}
