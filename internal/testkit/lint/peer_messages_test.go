package lint

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/raftnet/peercall"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/peertest"
)

var (
	kindRow         = regexp.MustCompile(`(Kind\w+) += row\((\d+, "[a-z-]+)", \w+\) +// \w`)
	kindDeclaration = regexp.MustCompile(`peercall\.(?:New|JSON)(?:Call|Notice)\b.*?\(\s*peercall\.(Kind\w+)`)
)

// Each kind of peer message has one declaration, and golden bytes in the same package. That package's
// own test fails for a sample that it does not check.
func TestPeerMessagesAreDeclaredOnce(t *testing.T) {
	table, err := os.ReadFile("../../raftnet/peercall/kinds.go")
	expect.NoError(t, err)
	rows := kindRow.FindAllStringSubmatch(string(table), -1)
	if len(rows) != len(peercall.Table) {
		t.Errorf("only %d of %d kinds have a row that ends with their purpose", len(rows), len(peercall.Table))
	}
	declaredIn := kindDeclarations(t)
	for _, row := range rows {
		kind := row[1]
		if len(declaredIn[kind]) != 1 {
			t.Errorf("%s needs exactly one declaration, and has them in %v", kind, declaredIn[kind])
			continue
		}
		dir := declaredIn[kind][0]
		numberAndName := strings.Replace(row[2], `, "`, " ", 1)
		if !fileContains(filepath.Join(dir, peertest.GoldenFile), "\n"+numberAndName+" ") {
			t.Errorf("%s has no line for %q in %s", dir, numberAndName, peertest.GoldenFile)
		}
		if !fileContains(filepath.Join(dir, "peer_messages_test.go"), "peertest.ReadGolden(") {
			t.Errorf("%s has no peer_messages_test.go that checks the golden bytes of %s", dir, kind)
		}
	}
}

// kindDeclarations returns the directory of each declaration outside of tests, by the kind's Go name.
func kindDeclarations(t *testing.T) map[string][]string {
	dirs := map[string][]string{}
	for importPath := range packages(t) {
		dir := filepath.Join("../../..", strings.TrimPrefix(importPath, module))
		files, err := filepath.Glob(filepath.Join(dir, "*.go"))
		expect.NoError(t, err)
		for _, file := range files {
			if strings.HasSuffix(file, "_test.go") || filepath.Base(file) == "doc.go" {
				continue
			}
			source, err := os.ReadFile(file)
			expect.NoError(t, err)
			for _, match := range kindDeclaration.FindAllSubmatch(source, -1) {
				kind := string(match[1])
				dirs[kind] = append(dirs[kind], dir)
			}
		}
	}
	return dirs
}

func fileContains(path, text string) bool {
	content, err := os.ReadFile(path)
	return err == nil && strings.Contains(string(content), text)
}
