package system

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/raftsman/raftsman/internal/limits/fair"
)

// TestEachResourceHasAScenario reads the scenarios' source, because only the build tag system compiles them.
func TestEachResourceHasAScenario(t *testing.T) {
	files, err := filepath.Glob("neighbours_*_test.go")
	if err != nil {
		t.Fatal(err)
	}
	filled := make(map[string]bool)
	field := regexp.MustCompile(`\b(?:direct|gateway):\s+"([^"]+)"`)
	for _, name := range files {
		source, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range field.FindAllSubmatch(source, -1) {
			filled[string(match[1])] = true
		}
	}
	filled[fair.PasswordHashes.Name] = true // it needs a secured cluster: see TestHashingIsBoundedForEachOwner
	for _, r := range fair.Resources {
		if !filled[r.Name] {
			t.Errorf("no neighbourScenario fills %s: add one, as neighbours_test.go describes", r.Name)
		}
		delete(filled, r.Name)
	}
	for name := range filled {
		t.Errorf("a neighbourScenario fills %s, which is no row of fair.Resources", name)
	}
}
