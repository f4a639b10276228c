//go:build compat

package compat

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/walk"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/raftsman/raftsman/internal/testkit/expect"
)

// procedures returns the methods, fields and enum values of the .proto files, which the reference points to.
func procedures(t *testing.T, v, _ version) facts {
	var names []string
	for _, name := range v.files(t, ".proto", "api") {
		names = append(names, strings.TrimPrefix(name, "api/"))
	}
	resolver := &protocompile.SourceResolver{ImportPaths: []string{filepath.Join(v.source, "api")}}
	compiler := protocompile.Compiler{Resolver: protocompile.WithStandardImports(resolver)}
	files, err := compiler.Compile(t.Context(), names...)
	expect.NoError(t, err)
	found := facts{}
	for _, file := range files {
		expect.NoError(t, walk.Descriptors(file, func(d protoreflect.Descriptor) error {
			var shape string
			switch d := d.(type) {
			case protoreflect.MethodDescriptor:
				shape = fmt.Sprintf("(%s) %s, streaming %t", d.Input().Name(), d.Output().Name(), d.IsStreamingServer())
			case protoreflect.FieldDescriptor:
				shape = fmt.Sprintf(" = %d, %s %s %s", d.Number(), d.Cardinality(), d.Kind(), d.JSONName())
			case protoreflect.EnumValueDescriptor:
				shape = fmt.Sprintf(" = %d", d.Number())
			}
			found[string(d.FullName())+shape] = fact{name: string(d.Name())}
			return nil
		}))
	}
	return found
}

// inspect visits the syntax of the Go files below some directories, except for tests and their helpers.
func (v version) inspect(t *testing.T, visit func(file string, n ast.Node) bool, dirs ...string) {
	for _, name := range v.files(t, ".go", dirs...) {
		if strings.HasSuffix(name, "_test.go") || strings.Contains(name, "/testkit/") || strings.Contains(name, "/torture/") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, v.read(t, name), parser.SkipObjectResolution)
		expect.NoError(t, err)
		ast.Inspect(file, func(n ast.Node) bool { return visit(name, n) })
	}
}

// handwritten are the pages with health findings, etcd keys, JSON fields, states and headers.
var handwritten = []string{
	"docs/operations/troubleshooting.md", "docs/reference/etcd-keys.md", "docs/reference/health.md",
	"docs/reference/http.md", "docs/reference/mirror-acls.md", "docs/reference/mirrors.md",
}

var (
	jsonTag = regexp.MustCompile(`^json:"([^",]+)`)
	// shownName matches a name, or the directory of etcd keys such as config/nodes/N.
	shownName = regexp.MustCompile(`^([a-z][a-z/-]*/)[A-Z/-]+$|^([A-Za-z][\w/-]+)$`)
	// shownOption matches a variable or a flag, which any page may show although no help does.
	shownOption = regexp.MustCompile(`\bRAFTSMAN_[A-Z_]+|--[a-z][a-z0-9-]+`)
)

// shownStrings returns the names on the handwritten pages, and the options on all, that are a string or a JSON
// field in the code. No test could make a cluster show them all.
func shownStrings(t *testing.T, v, release version) facts {
	inCode := map[string]bool{}
	v.inspect(t, func(_ string, n ast.Node) bool {
		if literal, ok := n.(*ast.BasicLit); ok && literal.Kind == token.STRING {
			text, err := strconv.Unquote(literal.Value)
			expect.NoError(t, err)
			if tag := jsonTag.FindStringSubmatch(text); tag != nil {
				text = tag[1]
			}
			inCode[text] = true
		}
		return true
	}, "internal", "pkg")
	found := facts{}
	for _, page := range handwritten {
		for _, span := range codeSpans(release.read(t, page)) {
			if m := shownName.FindStringSubmatch(span); m != nil && inCode[m[1]+m[2]] {
				found[span+" of "+path.Base(page)] = fact{name: span}
			}
		}
	}
	for _, page := range release.manual(t) {
		for _, option := range shownOption.FindAllString(strings.Join(codeSpans(release.read(t, page)), " "), -1) {
			if inCode[strings.TrimPrefix(option, "--")] {
				found["option "+option] = fact{name: option}
			}
		}
	}
	return found
}

var identifier = regexp.MustCompile(`\w+`)

// goNames returns the exported names of pkg/ that occur in the code that the manual shows, or in
// the examples that it points to.
func goNames(t *testing.T, v, release version) facts {
	var shown []string
	for _, page := range release.manual(t) {
		text := release.read(t, page)
		shown = append(shown, codeSpans(text)...)
		shown = append(shown, slices.DeleteFunc(codeBlock.FindAllString(text, -1), func(block string) bool { return !strings.HasPrefix(block, "```go") })...)
	}
	for _, example := range release.files(t, "/example_test.go", "pkg") {
		shown = append(shown, release.read(t, example))
	}
	words := map[string]bool{}
	for _, word := range identifier.FindAllString(strings.Join(shown, " "), -1) {
		words[word] = ast.IsExported(word)
	}

	found := facts{}
	v.inspect(t, func(file string, n ast.Node) bool {
		add := func(owner string, names ...*ast.Ident) {
			for _, name := range names {
				if words[name.Name] && (owner == "" || ast.IsExported(owner)) {
					full := strings.Join(slices.DeleteFunc([]string{path.Base(path.Dir(file)), owner, name.Name}, func(s string) bool { return s == "" }), ".")
					found[full] = fact{name: full}
				}
			}
		}
		switch n := n.(type) {
		case *ast.FuncDecl:
			add(receiver(n), n.Name)
		case *ast.ValueSpec:
			add("", n.Names...)
		case *ast.TypeSpec:
			add("", n.Name)
			if s, ok := n.Type.(*ast.StructType); ok {
				for _, field := range s.Fields.List {
					add(n.Name.Name, field.Names...)
				}
			}
		default:
			return !strings.Contains(file, "/internal/")
		}
		return false
	}, "pkg")
	return found
}

// receiver returns the type of a method, and "" for a function.
func receiver(f *ast.FuncDecl) string {
	if f.Recv == nil {
		return ""
	}
	return identifier.FindString(types.ExprString(f.Recv.List[0].Type))
}
