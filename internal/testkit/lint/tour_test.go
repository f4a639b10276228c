package lint

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// The architecture page links a file and then names functions in it.
func TestArchitectureNamesExistingFunctions(t *testing.T) {
	const dir = "../../../docs/internals"
	page, err := os.ReadFile(filepath.Join(dir, "architecture.md"))
	if err != nil {
		t.Fatal(err)
	}
	stops := regexp.MustCompile("\\(([^()]+\\.go)\\): `(\\w+(?:`, `\\w+)*)`").FindAllStringSubmatch(string(page), -1)
	if len(stops) == 0 {
		t.Fatal("the page names no function")
	}
	for _, stop := range stops {
		source, err := os.ReadFile(filepath.Join(dir, stop[1]))
		if err != nil {
			t.Fatal(err)
		}
		for name := range strings.SplitSeq(stop[2], "`, `") {
			if !regexp.MustCompile(`(?m)^func (\(.*?\) )?` + name + `\(`).Match(source) {
				t.Errorf("%s has no function %s", stop[1], name)
			}
		}
	}
}

// Each example in CONTRIBUTING.md is from the file that the last link before it names.
func TestContributingQuotesRealCode(t *testing.T) {
	const top = "../../.."
	page, err := os.ReadFile(filepath.Join(top, "CONTRIBUTING.md"))
	if err != nil {
		t.Fatal(err)
	}
	examples := regexp.MustCompile("\\]\\(([^()]+\\.go)\\)[^\\[`]*```go\n([^`]*)```").FindAllStringSubmatch(string(page), -1)
	if want := strings.Count(string(page), "```go"); len(examples) != want || want == 0 {
		t.Fatalf("%d of %d examples follow a link", len(examples), want)
	}
	for _, example := range examples {
		source, err := os.ReadFile(filepath.Join(top, example[1]))
		if err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(string(source), example[2]) {
			t.Errorf("%s no longer has:\n%s", example[1], example[2])
		}
	}
}
