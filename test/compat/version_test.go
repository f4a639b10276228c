//go:build compat

package compat

import (
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/harness"
	"github.com/raftsman/raftsman/test/compat/releases"
)

// version is the previous release, or this build.
type version struct{ source, binary string }

func versions(t *testing.T) (release, current version) {
	t.Helper()
	top, err := filepath.Abs("../..")
	expect.NoError(t, err)
	all, err := releases.List(top)
	expect.NoError(t, err)
	previous := all[len(all)-1]
	if _, err := os.Stat(previous.Binary); err != nil {
		t.Fatalf("%v: run `make test-compat`", err)
	}
	return version{source: previous.Source, binary: previous.Binary}, version{source: top, binary: harness.Binary(t, "raftsman")}
}

func (v version) read(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(v.source, name))
	expect.NoError(t, err)
	return string(text)
}

// files lists the files with a suffix below some directories of the source.
func (v version) files(t *testing.T, suffix string, dirs ...string) (names []string) {
	t.Helper()
	for _, dir := range dirs {
		expect.NoError(t, fs.WalkDir(os.DirFS(v.source), dir, func(name string, _ fs.DirEntry, err error) error {
			if strings.HasSuffix(name, suffix) {
				names = append(names, name)
			}
			return err
		}))
	}
	return names
}

// manual lists the pages for users.
func (v version) manual(t *testing.T) []string {
	t.Helper()
	return slices.DeleteFunc(v.files(t, ".md", "README.md", "docs"), func(name string) bool {
		return strings.HasPrefix(name, "docs/adr/") || strings.HasPrefix(name, "docs/internals/")
	})
}

func (v version) upgradeSteps(t *testing.T) upgradeSteps {
	t.Helper()
	return parseUpgradeSteps(v.read(t, "CHANGELOG.md"))
}

// requireAtLeast keeps a check from passing because it has found too little in the release.
func requireAtLeast(t *testing.T, least, found int) {
	t.Helper()
	t.Logf("%d found in the release", found)
	if found < least {
		t.Errorf("the check finds only %d items in the release, and should find at least %d: correct it", found, least)
	}
}

func report(t *testing.T, lost facts) {
	t.Helper()
	for _, description := range slices.Sorted(maps.Keys(lost)) {
		t.Errorf("lost: %s\nRestore that, or name `%s` in CHANGELOG.md, under Unreleased and its heading Upgrade steps.", description, lost[description].name)
	}
}
