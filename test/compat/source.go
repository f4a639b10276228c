package compat

import (
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"maps"
	"slices"
	"strings"
)

// Source is the type-checked product code of one version: the public packages, the
// commands, and the packages of the module that they import.
type Source struct {
	module string
	dir    string
	fset   *token.FileSet
	public []*types.Package
	files  []*ast.File
	info   *types.Info // of all files
	flow   *flow
}

func newSource(module, dir string, fset *token.FileSet) *Source {
	return &Source{module: module, dir: dir, fset: fset, info: newInfo()}
}

func newInfo() *types.Info {
	return &types.Info{
		Types: make(map[ast.Expr]types.TypeAndValue),
		Defs:  make(map[*ast.Ident]types.Object),
		Uses:  make(map[*ast.Ident]types.Object),
	}
}

func (s *Source) add(p *types.Package, files []*ast.File, info *types.Info) {
	if s.isPublic(p) {
		s.public = append(s.public, p)
	}
	s.files = append(s.files, files...)
	maps.Copy(s.info.Types, info.Types)
	maps.Copy(s.info.Defs, info.Defs)
	maps.Copy(s.info.Uses, info.Uses)
}

// index completes the Source after the last add.
func (s *Source) index() {
	slices.SortFunc(s.files, func(a, b *ast.File) int { return strings.Compare(s.position(a), s.position(b)) })
	s.flow = newFlow(s.files, s.info)
}

func (s *Source) isPublic(p *types.Package) bool {
	parts := strings.Split(strings.TrimPrefix(p.Path(), s.module+"/"), "/")
	return (parts[0] == "pkg" || parts[0] == "api") && p.Name() != "main" && !slices.Contains(parts, "internal")
}

// position returns FILE:LINE, relative to the module.
func (s *Source) position(n ast.Node) string {
	p := s.fset.Position(n.Pos())
	return fmt.Sprintf("%s:%d", strings.TrimPrefix(p.Filename, s.dir+"/"), p.Line)
}

// inspect visits every node of the files that are not generated.
func (s *Source) inspect(visit func(ast.Node)) {
	for _, file := range s.files {
		if !ast.IsGenerated(file) {
			for n := range ast.Preorder(file) {
				visit(n)
			}
		}
	}
}

// calls visits every call of a declared function or method with its full name, such as
// "os.Getenv" or "(*net/http.ServeMux).Handle".
func (s *Source) calls(visit func(name string, call *ast.CallExpr)) {
	s.inspect(func(n ast.Node) {
		if call, ok := n.(*ast.CallExpr); ok {
			if name := s.flow.callee(call); name != "" {
				visit(name, call)
			}
		}
	})
}

// Arguments returns the strings that can be the first argument of the named functions,
// in order. Strings that are not fully known at compile time are left out.
func (s *Source) Arguments(functions ...string) []string {
	found := Facts{}
	s.calls(func(name string, call *ast.CallExpr) {
		if !slices.Contains(functions, name) {
			return
		}
		for _, text := range s.flow.strings(call.Args[0], nil) {
			if !strings.Contains(text, unknown) {
				found[text] = true
			}
		}
	})
	return found.Sorted()
}
