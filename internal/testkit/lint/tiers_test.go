package lint

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestEverySuiteIsInATier requires .ci/run or `make soak` to run each test target of the Makefile.
func TestEverySuiteIsInATier(t *testing.T) {
	find := func(file, pattern string) []string {
		text, err := os.ReadFile("../../../" + file)
		found := regexp.MustCompile(pattern).FindAllString(string(text), -1)
		if len(found) == 0 {
			t.Fatalf("%s has no match for %s: %v", file, pattern, err)
		}
		return strings.Fields(strings.Join(found, " "))
	}
	stages := append(find(".ci/run", `stages\.sh .*`), find("Makefile", `SOAK \?=(.*\\\n)*.*`)...)
	coveredBy := map[string]string{"test-system": "test-processes", "test-clients": "test-clients-all", "test-mirror": "test-clients-all", "test-ageing": "ageing"}
	for _, target := range find("Makefile", `(?m)^test[a-z-]*`) {
		if !slices.Contains(stages, target) && !slices.Contains(stages, coveredBy[target]) {
			t.Errorf("add %s to .ci/run, or to SOAK in the Makefile", target)
		}
	}
}
