package main

import (
	"bytes"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"regexp"
	"slices"
)

const allKinds = "negate,boundary,logic,drop,operand,guard"

var (
	// reporting matches the callee or the assigned variable of logging, metrics and tracing.
	reporting = regexp.MustCompile(`(?i:metric|logger|\bslog\.|\bspan\.|\btracing\.|\bstats\.)|\.(Debug|Info|Warn|Error)(f|Context)?$|\.(Inc|Dec|Observe|WithLabelValues)\b`)
	// Any test finds a lost lock or an inverted error check, so those would flatter the score.
	locking    = regexp.MustCompile(`\.R?(Lock|Unlock)$|^panic$`)
	plainError = regexp.MustCompile(`^\w*[eE]rr [!=]= nil$`)

	boundaries = map[token.Token]string{token.LSS: "<=", token.LEQ: "<", token.GTR: ">=", token.GEQ: ">"}
)

// A mutant replaces src[from:to], which lies within one line, with text.
type mutant struct {
	id               string // file:line:column:kind
	file, kind, text string
	src              []byte
	line, from, to   int
}

func (m mutant) apply() []byte { return slices.Concat(m.src[:m.from], []byte(m.text), m.src[m.to:]) }

func (m mutant) lineOf(src []byte) []byte {
	return bytes.TrimSpace(bytes.Split(src, []byte("\n"))[m.line-1])
}

func (m mutant) diff() string {
	return fmt.Sprintf("%s\n\t- %s\n\t+ %s", m.id, m.lineOf(m.src), m.lineOf(m.apply()))
}

// mutantsOf returns every mutant of a file. They disable code instead of removing it, so that its
// variables and imports stay in use.
func mutantsOf(name string, src []byte) ([]mutant, error) {
	u := mutator{fset: token.NewFileSet(), src: src}
	file, err := parser.ParseFile(u.fset, name, src, parser.ParseComments)
	if err != nil || ast.IsGenerated(file) {
		return nil, err
	}
	ast.Inspect(file, u.visit)
	return u.mutants, nil
}

type mutator struct {
	fset    *token.FileSet
	src     []byte
	mutants []mutant
}

func (u *mutator) visit(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.FuncDecl:
		return !slices.Contains([]string{"String", "Error", "LogValue"}, n.Name.Name)
	case *ast.CallExpr:
		_, literal := n.Fun.(*ast.FuncLit)
		return literal || !reporting.MatchString(u.text(n.Fun))
	case *ast.IfStmt:
		if u.text(n.Cond) == "invariants.Enabled" || n.Else == nil && !slices.ContainsFunc(n.Body.List, u.acts) {
			return false
		}
		if !plainError.MatchString(u.text(n.Cond)) {
			u.wrap("negate", n.Cond, "!(%s)")
			u.wrap("guard", n.Cond, "false && (%s)")
		}
	case *ast.BinaryExpr:
		u.binary(n)
	case *ast.BlockStmt:
		u.drop(n.List)
	case *ast.CaseClause:
		u.drop(n.Body)
	case *ast.CommClause:
		u.drop(n.Body)
	}
	return true
}

func (u *mutator) binary(n *ast.BinaryExpr) {
	end := n.OpPos + token.Pos(len(n.Op.String()))
	if op, ok := boundaries[n.Op]; ok {
		u.add("boundary", n.OpPos, end, op)
	}
	if !logical(n) {
		return
	}
	opposite, neutral := "||", "(true || %s)"
	if n.Op == token.LOR {
		opposite, neutral = "&&", "(false && %s)"
	}
	u.add("logic", n.OpPos, end, opposite)
	for _, operand := range []ast.Expr{n.X, n.Y} {
		if !logical(operand) && !plainError.MatchString(u.text(operand)) {
			u.wrap("operand", operand, neutral)
		}
	}
}

func logical(e ast.Expr) bool {
	b, ok := e.(*ast.BinaryExpr)
	return ok && (b.Op == token.LAND || b.Op == token.LOR)
}

func (u *mutator) drop(body []ast.Stmt) {
	for _, s := range body {
		if t := u.target(s); t != "" && u.acts(s) && !locking.MatchString(t) {
			u.wrap("drop", s, "if false { %s }")
		}
	}
}

// target returns what a statement calls or assigns to, or "" if it cannot be dropped.
func (u *mutator) target(s ast.Stmt) string {
	switch s := s.(type) {
	case *ast.ExprStmt:
		if call, ok := s.X.(*ast.CallExpr); ok {
			return u.text(call.Fun)
		}
	case *ast.IncDecStmt:
		return u.text(s.X)
	case *ast.AssignStmt:
		if s.Tok != token.DEFINE {
			return u.text(s.Lhs[0])
		}
	}
	return ""
}

func (u *mutator) acts(s ast.Stmt) bool { return !reporting.MatchString(u.target(s)) }

func (u *mutator) text(n ast.Node) string {
	return string(u.src[u.fset.Position(n.Pos()).Offset:u.fset.Position(n.End()).Offset])
}

func (u *mutator) wrap(kind string, n ast.Node, format string) {
	u.add(kind, n.Pos(), n.End(), fmt.Sprintf(format, u.text(n)))
}

func (u *mutator) add(kind string, from, to token.Pos, text string) {
	if a, b := u.fset.Position(from), u.fset.Position(to); a.Line == b.Line {
		u.mutants = append(u.mutants, mutant{a.String() + ":" + kind, a.Filename, kind, text, u.src, a.Line, a.Offset, b.Offset})
	}
}
