package compat

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/tools/go/packages"
)

// LoadSource loads the module in dir. It type-checks the module's own packages itself, because
// packages.Load would also compile them, which takes minutes for a release that was not built.
func LoadSource(dir string) (*Source, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	cfg := &packages.Config{
		Mode: packages.NeedName | packages.NeedFiles | packages.NeedImports | packages.NeedDeps | packages.NeedModule,
		Dir:  dir,
		Fset: token.NewFileSet(),
		// With the settings of `make build`, dependencies come from the build cache.
		Env:        append(os.Environ(), "CGO_ENABLED=0", "GOWORK=off"),
		BuildFlags: []string{"-trimpath", "-buildvcs=false"},
	}
	roots, err := load(cfg, "./api/...", "./cmd/...", "./pkg/...")
	if err != nil {
		return nil, err
	}
	// The programs below api and pkg are generators and examples.
	roots = slices.DeleteFunc(roots, func(p *packages.Package) bool {
		return p.Name == "main" && !strings.HasPrefix(p.PkgPath, p.Module.Path+"/cmd/")
	})
	own, external := ownPackages(roots)
	if len(own) == 0 {
		return nil, fmt.Errorf("load %s: found no packages of a module", dir)
	}
	cfg.Mode = packages.NeedName | packages.NeedTypes
	dependencies, err := load(cfg, external...)
	if err != nil {
		return nil, err
	}
	checked := checkedPackages{}
	for _, p := range dependencies {
		checked[p.PkgPath] = p.Types
	}
	s := newSource(own[0].Module.Path, dir, cfg.Fset)
	for _, p := range own {
		if checked[p.PkgPath], err = s.check(p, checked); err != nil {
			return nil, fmt.Errorf("load %s: %w", dir, err)
		}
	}
	s.index()
	return s, nil
}

func load(cfg *packages.Config, patterns ...string) ([]*packages.Package, error) {
	loaded, err := packages.Load(cfg, patterns...)
	for p := range packages.Postorder(loaded) {
		for _, e := range p.Errors {
			err = errors.Join(err, e)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("load %s: %w", cfg.Dir, err)
	}
	return loaded, nil
}

// ownPackages returns the main module's packages among roots and their dependencies, each after
// its imports, and the paths of what they import from elsewhere.
func ownPackages(roots []*packages.Package) (own []*packages.Package, external []string) {
	paths := Facts{}
	packages.Visit(roots, func(p *packages.Package) bool {
		if p.Module == nil || !p.Module.Main {
			paths[p.PkgPath] = true
		}
		return !paths[p.PkgPath]
	}, func(p *packages.Package) {
		if !paths[p.PkgPath] {
			own = append(own, p)
		}
	})
	return own, paths.Sorted()
}

// checkedPackages is a types.Importer.
type checkedPackages map[string]*types.Package

func (c checkedPackages) Import(path string) (*types.Package, error) {
	if c[path] == nil {
		return nil, errors.New("it was not loaded")
	}
	return c[path], nil
}

// check parses and type-checks a package, and adds it.
func (s *Source) check(p *packages.Package, imports types.Importer) (*types.Package, error) {
	var files []*ast.File
	for _, name := range p.GoFiles {
		file, err := parser.ParseFile(s.fset, name, nil, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		files = append(files, file)
	}
	info := newInfo()
	checked, err := (&types.Config{Importer: imports}).Check(p.PkgPath, s.fset, files, info)
	if err == nil {
		s.add(checked, files, info)
	}
	return checked, err
}
