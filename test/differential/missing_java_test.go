//go:build differential

package differential

import (
	"regexp"
	"strings"
	"testing"
)

// TestJavaIsToldWhatIsMissing runs Kafka's own clients against raftsman.
func TestJavaIsToldWhatIsMissing(t *testing.T) {
	t.Parallel()
	to := startRaftsman(t)
	var log strings.Builder
	program := java(t, "testdata/Missing.java", to.addr, t.TempDir())
	program.Stderr = &log
	out, err := program.Output()
	if err != nil {
		t.Fatalf("%v: %s", err, &log)
	}
	for feature, outcome := range map[string]string{
		"streams group":           "UnsupportedVersionException: .*STREAMS group protocol",
		"describe streams groups": "UnsupportedVersionException: .*no Streams groups",
		"create token":            "UnsupportedByAuthenticationException",
		"describe tokens":         "UnsupportedByAuthenticationException",
		"add voter":               "UnsupportedVersionException: .*no KRaft quorum",
		"remove voter":            "UnsupportedVersionException: .*no KRaft quorum",
		"unregister broker":       "UnsupportedVersionException: .*no KRaft quorum",
		"telemetry":               "returned null",
		"metrics subscription":    "InvalidRequestException: .*no client telemetry",
		"logger":                  "InvalidRequestException: .*no broker loggers",
		"streams configuration":   "InvalidConfigurationException: Unknown group config",
		"tiered storage":          "InvalidConfigurationException: .*no tiered storage",
		"controllers":             "MismatchedEndpointTypeException: .*no KRaft controllers",
		"enable a feature":        "InvalidUpdateVersionException: .*raftsman cluster level",
	} {
		got := regexp.MustCompile("(?m)^" + feature + ": .*").Find(out)
		if !regexp.MustCompile(": " + outcome).Match(got) {
			t.Errorf("%s: got %q, want %s", feature, got, outcome)
		}
	}
}
