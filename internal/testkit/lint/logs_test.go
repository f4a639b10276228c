package lint

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// TestLogMessagesAreShort keeps messages searchable: facts and remedies belong in fields.
func TestLogMessagesAreShort(t *testing.T) {
	const limit = 100
	files, messages := token.NewFileSet(), 0
	check := func(n ast.Node) bool {
		call, ok := n.(*ast.CallExpr)
		if !ok || len(call.Args) == 0 {
			return true
		}
		method, ok := call.Fun.(*ast.SelectorExpr)
		if !ok || !slices.Contains([]string{"Debug", "Info", "Warn", "Error"}, method.Sel.Name) {
			return true
		}
		switch msg := call.Args[0].(type) {
		case *ast.BasicLit:
			if messages++; len(msg.Value)-len(`""`) > limit {
				t.Errorf("%s: the message is longer than %d characters", files.Position(msg.Pos()), limit)
			}
		case *ast.BinaryExpr, *ast.CallExpr:
			t.Errorf("%s: the message is not constant", files.Position(msg.Pos()))
		}
		return true
	}
	for _, dir := range []string{"../../../internal", "../../../pkg"} {
		err := filepath.WalkDir(dir, func(name string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") || strings.Contains(name, "/testkit/") {
				return err
			}
			if filepath.Base(name) == "raftlog.go" { // it passes on raft's own messages
				return nil
			}
			file, err := parser.ParseFile(files, name, nil, parser.SkipObjectResolution)
			if err == nil {
				ast.Inspect(file, check)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if messages == 0 {
		t.Fatal("found no log messages")
	}
}
