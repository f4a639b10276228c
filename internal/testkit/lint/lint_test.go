// Package lint holds rules about the code that no linter knows.
package lint

import (
	"encoding/json"
	"errors"
	"io"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/raftsman/raftsman/"

// TestSegmentImporters limits the storage engine to the packages that work with segments.
func TestSegmentImporters(t *testing.T) {
	allowed := []string{"pkg/node", "internal/broker", "internal/replica", "internal/bootstrap/datadir", "internal/storage",
		"internal/cli/debugcmd", "internal/testkit/replicatest"}
	for path, imports := range packages(t) {
		within := func(dir string) bool { return strings.HasPrefix(path+"/", module+dir+"/") }
		if slices.Contains(imports, module+"internal/storage/seglog") && !slices.ContainsFunc(allowed, within) {
			t.Errorf("%s imports storage/seglog; the batch format is in internal/model/record", path)
		}
	}
}

// TestElectionStandsAlone: pkg/election is a library for any service.
func TestElectionStandsAlone(t *testing.T) {
	for _, imp := range packages(t)[module+"pkg/election"] {
		if strings.HasPrefix(imp, module) {
			t.Errorf("pkg/election imports %s", imp)
		}
	}
}

// packages returns the imports of each package, without those of its tests.
func packages(t *testing.T) map[string][]string {
	t.Helper()
	out, err := exec.Command("go", "list", "-json=ImportPath,Imports", module+"...").Output()
	if err != nil {
		var exit *exec.ExitError
		if errors.As(err, &exit) {
			t.Fatalf("go list: %s", exit.Stderr)
		}
		t.Fatal(err)
	}
	all := make(map[string][]string)
	for dec := json.NewDecoder(strings.NewReader(string(out))); ; {
		var p struct {
			ImportPath string
			Imports    []string
		}
		if err := dec.Decode(&p); errors.Is(err, io.EOF) {
			return all
		} else if err != nil {
			t.Fatal(err)
		}
		all[p.ImportPath] = p.Imports
	}
}
