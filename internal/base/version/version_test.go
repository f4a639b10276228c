package version

import (
	"os"
	"regexp"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/expect"
)

func TestName(t *testing.T) {
	git := func(modified string) []debug.BuildSetting {
		return []debug.BuildSetting{{Key: "vcs.revision", Value: "0123456789"}, {Key: "vcs.time", Value: "2026-01-02T15:04:05Z"}, {Key: "vcs.modified", Value: modified}}
	}
	checkout := debug.Module{Version: "v0.0.0-20260102150405-0123456789ab"}
	expect.That(name("1.2.3-dev", debug.Module{Version: "v1.2.3-rc.1", Sum: "h1:x"}, nil)).Is(t, "v1.2.3-rc.1")
	expect.That(name("1.2.3\r\n", checkout, nil)).Is(t, "v1.2.3")
	expect.That(name("1.2.3", checkout, git("false"))).Is(t, "v1.2.3")
	expect.That(name("1.2.3", checkout, git("true"))).Is(t, "v1.2.3+dirty")
	expect.That(name("1.2.3-dev", checkout, nil)).Is(t, "v1.2.3-dev")
	expect.That(name("1.2.3-dev", checkout, git("false"))).Is(t, "v1.2.3-dev.20260102150405.g0123456")
}

func TestChangelogAgrees(t *testing.T) {
	changelog, err := os.ReadFile("../../../CHANGELOG.md")
	expect.NoError(t, err)
	number, unreleased := strings.CutSuffix(strings.TrimSpace(file), "-dev")
	if !regexp.MustCompile(`^\d+\.\d+\.\d+(-rc\.\d+)?$`).MatchString(number) {
		t.Fatalf("VERSION has %q, want the form 1.2.3, 1.2.3-rc.1 or 1.2.3-dev", file)
	}
	for i, heading := range regexp.MustCompile(`(?m)^## (\S+)`).FindAllStringSubmatch(string(changelog), -1) {
		if (heading[1] == number) != (i == 0 && !unreleased) {
			t.Errorf("VERSION has %q, but the changelog has %q: write the newest heading, or the next version with -dev", file, heading[0])
		}
	}
}
