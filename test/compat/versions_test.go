//go:build compat

package compat

import (
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// version is a release or the working tree.
type version struct {
	name    string
	dir     string
	binary  string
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
	list, err := os.ReadFile("releases.txt")
	all := []*version{newVersion("the working tree", top, filepath.Join(top, "bin", "raftsman"))}
	for line := range strings.Lines(string(list)) {
		line, _, _ = strings.Cut(line, "#")
		if words := strings.Fields(line); len(words) > 0 {
			dir := filepath.Join(top, ".cache", "releases", words[0])
			all = append(all, newVersion(words[0], filepath.Join(dir, "src"), filepath.Join(dir, "raftsman")))
		}
	}
	return all, err
})

// eachRelease runs a guard as one subtest for each release.
func eachRelease(t *testing.T, guard func(t *testing.T, release, current *version)) {
	all, err := versions()
	if err != nil {
		t.Fatal(err)
	}
	if len(all) < 2 {
		t.Fatal("releases.txt lists no release")
	}
	for _, v := range all {
		if _, err := os.Stat(v.binary); err != nil {
			t.Fatalf("%s is not built, run `make test-compat`: %v", v.name, err)
		}
	}
	for _, release := range all[1:] {
		t.Run(release.name, func(t *testing.T) { guard(t, release, all[0]) })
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
