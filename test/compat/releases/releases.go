// Package releases lists the released commits for the tests that compare them with the working tree.
package releases

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// Release is a commit in test/compat/releases.txt, and what test/compat/build.sh makes of it.
type Release struct {
	Commit string
	Source string // a directory
	Binary string // empty if RAFTSMAN_RELEASES leaves the release out
}

// List returns all releases of the repository in the directory top, oldest first.
func List(top string) (all []Release, err error) {
	if top, err = filepath.Abs(top); err != nil {
		return nil, err
	}
	file := filepath.Join(top, "test", "compat", "releases.txt")
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	for line := range strings.Lines(string(text)) {
		line, _, _ = strings.Cut(line, "#")
		if words := strings.Fields(line); len(words) > 0 {
			dir := filepath.Join(top, ".cache", "releases", words[0])
			all = append(all, Release{words[0], filepath.Join(dir, "src"), filepath.Join(dir, "raftsman")})
		}
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("%s lists no release", file)
	}
	switch selection := os.Getenv("RAFTSMAN_RELEASES"); selection {
	case "", "all":
	case "last":
		for i := range len(all) - 1 {
			all[i].Binary = ""
		}
	default:
		return nil, fmt.Errorf("RAFTSMAN_RELEASES is %q: set it to all or last", selection)
	}
	return all, nil
}
