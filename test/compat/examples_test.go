//go:build compat

package compat

import (
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"testing"
)

// TestExamples runs the release's examples of pkg/ with today's packages. It is not parallel, because a
// compiler stalls the clusters of the other tests.
func TestExamples(t *testing.T) {
	release, current := versions(t)
	cmd := exec.CommandContext(t.Context(), filepath.Join(current.source, "test", "examples.sh"), "-vet=off")
	cmd.Env = append(os.Environ(), "EXAMPLES="+release.source)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Logf("%v\n%s", err, out)
	}
	want, got := facts{}, facts{}
	for _, file := range release.files(t, "/example_test.go", "pkg") {
		description := file + " passes"
		want[description] = fact{name: file}
		if regexp.MustCompile(`(?m)^ok\s+\S+/` + path.Base(path.Dir(file)) + `\s`).Match(out) {
			got[description] = want[description]
		}
	}
	requireAtLeast(t, 4, len(want))
	report(t, want.lost(got, current.upgradeSteps(t)))
}
