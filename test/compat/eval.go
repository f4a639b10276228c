package compat

import (
	"go/ast"
	"go/constant"
	"go/token"
	"regexp"
	"slices"
)

// unknown stands for a part of a string that is only known at run time.
const unknown = "*"

// maxSteps bounds how many assignments and calls are followed, and so ends cycles.
const maxSteps = 10

// value is an expression with the bindings of the parameters in it.
type value struct {
	expr  ast.Expr
	bound bindings
	steps int
}

// with returns another expression in the same context, one step further.
func (v value) with(e ast.Expr) value { return value{e, v.bound, v.steps + 1} }

// origins follows variables, fields, conversions and calls within the module back to the
// expressions that produce v.
func (f *flow) origins(v value) []value {
	if v.steps > maxSteps || f.info.Types[v.expr].Value != nil {
		return []value{v}
	}
	var next []value
	switch e := ast.Unparen(v.expr).(type) {
	case *ast.Ident, *ast.SelectorExpr:
		sources := f.assigned[f.object(e)]
		if arg, ok := v.bound[f.object(e)]; ok {
			sources = []ast.Expr{arg}
		}
		for _, source := range sources {
			next = append(next, v.with(source))
		}
	case *ast.IndexExpr:
		next = f.elements(v.with(e.X))
	case *ast.CallExpr:
		if f.info.Types[e.Fun].IsType() {
			next = []value{v.with(e.Args[0])}
		} else if fn := f.functions[f.object(e.Fun)]; fn != nil {
			for _, result := range fn.results {
				next = append(next, value{result, fn.bind(e, v.bound), v.steps + 1})
			}
		}
	}
	if len(next) == 0 {
		return []value{v}
	}
	var all []value
	for _, n := range next {
		all = append(all, f.origins(n)...)
	}
	return all
}

// elements returns the values in the slice or map literals that produce v.
func (f *flow) elements(v value) []value {
	var all []value
	for _, origin := range f.origins(v) {
		if literal, ok := origin.expr.(*ast.CompositeLit); ok {
			for _, element := range literal.Elts {
				if pair, ok := element.(*ast.KeyValueExpr); ok {
					element = pair.Value
				}
				all = append(all, origin.with(element))
			}
		}
	}
	return all
}

// strings returns the strings that e can be, with unknown in place of run-time parts.
func (f *flow) strings(e ast.Expr, bound bindings) []string { return f.eval(value{e, bound, 0}) }

func (f *flow) eval(v value) []string {
	var all []string
	for _, origin := range f.origins(v) {
		if text, ok := f.constant(origin.expr); ok {
			all = append(all, text)
			continue
		}
		parts := f.parts(origin.expr)
		if parts == nil || origin.steps > maxSteps {
			all = append(all, unknown)
			continue
		}
		texts := []string{""}
		for _, p := range parts {
			if p.expr == nil {
				texts = concat(texts, []string{p.text})
			} else {
				texts = concat(texts, f.eval(origin.with(p.expr)))
			}
		}
		all = append(all, texts...)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

func (f *flow) constant(e ast.Expr) (string, bool) {
	if c := f.info.Types[e].Value; c != nil && c.Kind() == constant.String {
		return constant.StringVal(c), true
	}
	return "", false
}

// part is a piece of a composed string: an expression, or text if expr is nil.
type part struct {
	text string
	expr ast.Expr
}

var formatVerb = regexp.MustCompile(`%[-+# 0-9.]*[a-zA-Z]`)

// parts splits a concatenation or a call of fmt.Sprintf. It returns nil for anything else.
func (f *flow) parts(e ast.Expr) []part {
	operand := func(e ast.Expr) []part {
		if text, ok := f.constant(e); ok {
			return []part{{text: text}}
		}
		if nested := f.parts(e); nested != nil {
			return nested
		}
		return []part{{expr: e}}
	}
	switch e := ast.Unparen(e).(type) {
	case *ast.BinaryExpr:
		if e.Op == token.ADD {
			return append(operand(e.X), operand(e.Y)...)
		}
	case *ast.CallExpr:
		if f.callee(e) != "fmt.Sprintf" {
			return nil
		}
		format, ok := f.constant(e.Args[0])
		texts := formatVerb.Split(format, -1)
		if !ok || len(texts) != len(e.Args) {
			return nil
		}
		var all []part
		for i, text := range texts {
			if i > 0 {
				all = append(all, operand(e.Args[i])...)
			}
			if text != "" {
				all = append(all, part{text: text})
			}
		}
		return all
	}
	return nil
}

// concat returns each head followed by each tail.
func concat(heads, tails []string) []string {
	var all []string
	for _, head := range heads {
		for _, tail := range tails {
			all = append(all, head+tail)
		}
	}
	return all
}

// keyedField returns the value of a field in a struct literal, or nil.
func keyedField(literal *ast.CompositeLit, name string) ast.Expr {
	for _, element := range literal.Elts {
		if pair, ok := element.(*ast.KeyValueExpr); ok {
			if key, ok := pair.Key.(*ast.Ident); ok && key.Name == name {
				return pair.Value
			}
		}
	}
	return nil
}
