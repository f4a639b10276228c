package compat

import (
	"go/ast"
	"go/types"
	"maps"
)

// flow records which expressions reach which variables, fields and parameters. It lets
// the extractors follow a name through constants, prefixes and helper functions. It
// ignores control flow: a variable has all values that are assigned to it anywhere.
type flow struct {
	info      *types.Info
	assigned  map[types.Object][]ast.Expr
	functions map[types.Object]*function // also by the variable that holds a closure
	enclosing map[*ast.CallExpr]*function
}

type function struct {
	params   []types.Object
	variadic bool
	results  []ast.Expr // of return statements with one value
	calls    []*ast.CallExpr
}

// bindings gives parameters the arguments of one particular call.
type bindings map[types.Object]ast.Expr

func newFlow(files []*ast.File, info *types.Info) *flow {
	f := &flow{
		info: info, assigned: make(map[types.Object][]ast.Expr),
		functions: make(map[types.Object]*function), enclosing: make(map[*ast.CallExpr]*function),
	}
	var calls []*ast.CallExpr
	literals := make(map[ast.Expr]*function)
	var walk func(root ast.Node, in *function)
	walk = func(root ast.Node, in *function) {
		ast.Inspect(root, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.FuncDecl:
				if n.Body != nil {
					fn := newFunction(info.Defs[n.Name].Type())
					f.functions[info.Defs[n.Name]] = fn
					walk(n.Body, fn)
				}
				return false
			case *ast.FuncLit:
				literals[n] = newFunction(info.TypeOf(n))
				walk(n.Body, literals[n])
				return false
			case *ast.ReturnStmt:
				if len(n.Results) == 1 {
					in.results = append(in.results, n.Results[0])
				}
			case *ast.CallExpr:
				calls = append(calls, n)
				f.enclosing[n] = in
			default:
				f.recordAssignments(n)
			}
			return true
		})
	}
	for _, file := range files {
		walk(file, nil)
	}
	for variable, values := range f.assigned {
		if fn := literals[values[0]]; fn != nil && len(values) == 1 {
			f.functions[variable] = fn
		}
	}
	for _, call := range calls {
		if fn := f.functions[f.object(call.Fun)]; fn != nil {
			fn.calls = append(fn.calls, call)
			for param, arg := range fn.bind(call, nil) {
				f.assign(param, arg)
			}
		}
	}
	return f
}

func newFunction(t types.Type) *function {
	sig := t.(*types.Signature)
	fn := &function{variadic: sig.Variadic()}
	for param := range sig.Params().Variables() {
		fn.params = append(fn.params, param)
	}
	return fn
}

// bind returns outer extended by the arguments of call.
func (fn *function) bind(call *ast.CallExpr, outer bindings) bindings {
	b := bindings{}
	maps.Copy(b, outer)
	for i, param := range fn.params {
		switch {
		case fn.variadic && i == len(fn.params)-1 && !call.Ellipsis.IsValid() && i <= len(call.Args):
			b[param] = &ast.CompositeLit{Elts: call.Args[i:]}
		case i < len(call.Args):
			b[param] = call.Args[i]
		}
	}
	return b
}

func (f *flow) recordAssignments(n ast.Node) {
	switch n := n.(type) {
	case *ast.AssignStmt:
		if len(n.Lhs) == len(n.Rhs) {
			for i, target := range n.Lhs {
				f.assign(f.object(target), n.Rhs[i])
			}
		}
	case *ast.ValueSpec:
		if len(n.Names) == len(n.Values) {
			for i, name := range n.Names {
				f.assign(f.object(name), n.Values[i])
			}
		}
	case *ast.KeyValueExpr:
		if field, ok := f.object(n.Key).(*types.Var); ok && field.IsField() {
			f.assign(field, n.Value)
		}
	case *ast.RangeStmt:
		f.assign(f.object(n.Value), &ast.IndexExpr{X: n.X})
		if literal, ok := n.X.(*ast.CompositeLit); ok {
			for _, element := range literal.Elts {
				if pair, ok := element.(*ast.KeyValueExpr); ok {
					f.assign(f.object(n.Key), pair.Key)
				}
			}
		}
	}
}

func (f *flow) assign(target types.Object, value ast.Expr) {
	if target != nil {
		f.assigned[target] = append(f.assigned[target], value)
	}
}

// object returns what an identifier or selector refers to, or nil.
func (f *flow) object(e ast.Expr) types.Object {
	switch e := e.(type) {
	case *ast.Ident:
		return f.info.ObjectOf(e)
	case *ast.SelectorExpr:
		return f.info.ObjectOf(e.Sel)
	}
	return nil
}

// callee returns the full name of the declared function that is called, or "".
func (f *flow) callee(call *ast.CallExpr) string {
	if fn, ok := f.object(call.Fun).(*types.Func); ok {
		return fn.FullName()
	}
	return ""
}

// contexts returns one set of bindings for each chain of up to depth callers that leads
// to call. Evaluating two arguments in the same context keeps them paired.
func (f *flow) contexts(call *ast.CallExpr, depth int) []bindings {
	fn := f.enclosing[call]
	if fn == nil || len(fn.calls) == 0 || depth == 0 {
		return []bindings{nil}
	}
	var all []bindings
	for _, caller := range fn.calls {
		for _, outer := range f.contexts(caller, depth-1) {
			all = append(all, fn.bind(caller, outer))
		}
	}
	return all
}
