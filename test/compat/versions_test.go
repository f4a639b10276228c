//go:build compat

package compat

import (
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/raftsman/raftsman/test/compat/releases"
)

// version is a release or the working tree.
type version struct {
	name    string
	dir     string
	binary  string   // empty if RAFTSMAN_RELEASES leaves the release out
	outputs sync.Map // of runOnce
	load    func() (*Source, error)
}

func newVersion(name, dir, binary string) *version {
	return &version{name: name, dir: dir, binary: binary, load: sync.OnceValues(func() (*Source, error) { return LoadSource(dir) })}
}

func (v *version) source(t *testing.T) *Source {
	t.Helper()
	s, err := v.load()
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// versions returns the working tree, followed by the releases.
var versions = sync.OnceValues(func() ([]*version, error) {
	top, err := filepath.Abs("../..")
	if err != nil {
		return nil, err
	}
	list, err := releases.List(top)
	all := []*version{newVersion("the working tree", top, filepath.Join(top, "bin", "raftsman"))}
	for _, r := range list {
		all = append(all, newVersion(r.Commit, r.Source, r.Binary))
	}
	return all, err
})

// eachSource runs a guard that needs no binary as one subtest for each release.
func eachSource(t *testing.T, guard func(t *testing.T, release, current *version)) {
	all, err := versions()
	if err != nil {
		t.Fatal(err)
	}
	for _, release := range all[1:] {
		t.Run(release.name, func(t *testing.T) {
			requireBuilt(t, release.dir)
			guard(t, release, all[0])
		})
	}
}

// eachRelease runs a guard as one subtest for each release that RAFTSMAN_RELEASES selects.
func eachRelease(t *testing.T, guard func(t *testing.T, release, current *version)) {
	eachSource(t, func(t *testing.T, release, current *version) {
		if release.binary == "" {
			t.Skip("RAFTSMAN_RELEASES leaves this release out")
		}
		requireBuilt(t, release.binary)
		requireBuilt(t, current.binary)
		guard(t, release, current)
	})
}

func requireBuilt(t *testing.T, path string) {
	t.Helper()
	if _, err := os.Stat(path); err != nil {
		t.Fatalf("%v: run `make test-compat`", err)
	}
}

// requireAtLeast keeps a guard from passing because its extractor found too little.
func requireAtLeast(t *testing.T, release *version, least, found int, what string) {
	t.Helper()
	if found < least {
		t.Fatalf("found only %d %s in release %s, expected at least %d: fix the extractor in test/compat", found, what, release.name, least)
	}
	t.Logf("%d %s", found, what)
}

// reportLost fails the test if anything was lost.
func reportLost(t *testing.T, release *version, lost []string, remedy string) {
	t.Helper()
	if len(lost) > 0 {
		t.Errorf("release %s has the following, and the working tree does not:\n  lost: %s\nPrograms written against the release would break. %s",
			release.name, strings.Join(lost, "\n  lost: "), remedy)
	}
}
