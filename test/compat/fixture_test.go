package compat

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"slices"
	"strings"
	"testing"
)

const fixtureModule = "example.com/m"

// libraries are the few declarations of other modules that the fixtures use.
var libraries = map[string]string{
	"fmt": `package fmt; func Sprintf(string, ...any) string { return "" }`,
	"net/http": `package http
		type ServeMux struct{}
		func (*ServeMux) HandleFunc(string, func()) {}`,
	"github.com/prometheus/client_golang/prometheus": `package prometheus
		type Opts struct{ Namespace, Subsystem, Name string }
		type CounterOpts Opts
		func NewGauge(Opts) int { return 0 }
		func NewCounterVec(CounterOpts, []string) int { return 0 }
		func NewDesc(name, help string, labels []string, fixed any) int { return 0 }`,
}

type importer map[string]*types.Package

func (i importer) Import(path string) (*types.Package, error) {
	if p := i[path]; p != nil {
		return p, nil
	}
	return nil, fmt.Errorf("no package %s", path)
}

// fixture type-checks a module in memory. Each package is "DIRECTORY: SOURCE", and follows
// those that it imports.
func fixture(t *testing.T, packages ...string) *Source {
	t.Helper()
	s, known := newSource(fixtureModule, "", token.NewFileSet()), importer{}
	check := func(path, text string) (*types.Package, []*ast.File, *types.Info) {
		file, err := parser.ParseFile(s.fset, path+".go", text, 0)
		if err != nil {
			t.Fatal(err)
		}
		info := newInfo()
		if known[path], err = (&types.Config{Importer: known}).Check(path, s.fset, []*ast.File{file}, info); err != nil {
			t.Fatal(err)
		}
		return known[path], []*ast.File{file}, info
	}
	for path, text := range libraries {
		check(path, text)
	}
	for _, p := range packages {
		dir, text, _ := strings.Cut(p, ": ")
		s.add(check(fixtureModule+"/"+dir, text))
	}
	s.index()
	return s
}

func wantEqual(t *testing.T, got []string, want ...string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("got\n  %s\nwant\n  %s", strings.Join(got, "\n  "), strings.Join(want, "\n  "))
	}
}

// wantReport requires an empty report if want is "", and otherwise one that contains want.
func wantReport(t *testing.T, name string, report []string, want string) {
	t.Helper()
	if got := strings.Join(report, "\n"); (got == "") != (want == "") || !strings.Contains(got, want) {
		t.Errorf("%s: got %q, want %q", name, got, want)
	}
}
