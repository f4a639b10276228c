package main

import (
	"bytes"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"regexp"
	"slices"
	"strings"
)

const allKinds = "negate,boundary,logic,drop,operand,guard"

var (
	// reporting matches the callee or the assigned variable of logging, metrics and tracing.
	reporting = regexp.MustCompile(`(?i:metric|logger|\bslog\.|\bspan\.|\btracing\.|\bstats\.)|\.(Debug|Info|Warn|Error)(f|Context)?$|\.(Inc|Dec|Observe|WithLabelValues)\b`)
	// Any test finds a lost lock or an inverted error check, so those would flatter the score.
	locking    = regexp.MustCompile(`\.R?(Lock|Unlock)$|^panic$`)
	plainError = regexp.MustCompile(`^\w*[eE]rr [!=]= nil$`)

	boundaries = map[token.Token]struct{ swapped, call string }{
		token.LSS: {"<=", "MutantLess(#, false, "},
		token.LEQ: {"<", "MutantLess(#, true, "},
		token.GTR: {">=", "MutantGreater(#, false, "},
		token.GEQ: {">", "MutantGreater(#, true, "},
	}
)

// A mutant acts as if src[from:to] were text. Its edits put that change behind a switch.
type mutant struct {
	id                    string // file:line:column:kind
	file, pkg, kind, text string
	src                   []byte
	line, from, to        int
	edits                 []edit
}

// lineWith returns the mutant's line, with text in the place of the original.
func (m mutant) lineWith(text string) string {
	after, _, _ := bytes.Cut(m.src[m.to:], []byte("\n"))
	return strings.TrimSpace(string(m.src[bytes.LastIndexByte(m.src[:m.from], '\n')+1:m.from]) + text + string(after))
}

func (m mutant) diff() string {
	return fmt.Sprintf("%s\n\t- %s\n\t+ %s", m.id, m.lineWith(string(m.src[m.from:m.to])), m.lineWith(m.text))
}

// mutantsOf returns every mutant of a file.
func mutantsOf(name string, src []byte) ([]mutant, error) {
	u := mutator{fset: token.NewFileSet(), src: src}
	file, err := parser.ParseFile(u.fset, name, src, parser.ParseComments)
	if err != nil || ast.IsGenerated(file) {
		return nil, err
	}
	u.pkg = file.Name.Name
	ast.Inspect(file, u.visit)
	return u.mutants, nil
}

type mutator struct {
	fset    *token.FileSet
	pkg     string
	src     []byte
	mutants []mutant // each comes before those inside it
}

func (u *mutator) visit(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.GenDecl:
		return n.Tok == token.VAR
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
			u.wrap("negate", n.Cond, "!(%s)", "(", ") != MutantOn(#)")
			u.wrap("guard", n.Cond, "(%s) && false", "(", ") && !MutantOn(#)")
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
	x, y := u.text(n.X), u.text(n.Y)
	if b, ok := boundaries[n.Op]; ok {
		u.swap("boundary", n, x+" "+b.swapped+" "+y, "("+b.call, ",", ") == true)") // untyped, like the comparison
	}
	if !logical(n) {
		return
	}
	opposite, ignored, ignore := "||", "(%s || true)", " || MutantOn(#))"
	if n.Op == token.LOR {
		opposite, ignored, ignore = "&&", "(%s && false)", " && !MutantOn(#))"
	}
	if logical(n.X) {
		x = "(" + x + ")"
	}
	// By De Morgan's laws, inverting both operands and the result swaps "and" and "or".
	u.swap("logic", n, "("+x+" "+opposite+" "+y+")", "(((", ") != MutantOn(#) "+n.Op.String()+" (", ") != MutantOn(#)) != MutantOn(#))")
	for _, operand := range []ast.Expr{n.X, n.Y} {
		if !logical(operand) && !plainError.MatchString(u.text(operand)) {
			u.wrap("operand", operand, ignored, "(", ignore)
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
			u.wrap("drop", s, "if false { %s }", "if !MutantOn(#) { ", " }")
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

func (u *mutator) offset(p token.Pos) int { return u.fset.Position(p).Offset }

func (u *mutator) text(n ast.Node) string { return string(u.src[u.offset(n.Pos()):u.offset(n.End())]) }

// wrap adds a mutant that surrounds a node of one line.
func (u *mutator) wrap(kind string, n ast.Node, format, before, after string) {
	if text := u.text(n); !strings.Contains(text, "\n") {
		u.add(kind, n.Pos(), n, fmt.Sprintf(format, text), before, after)
	}
}

// swap adds a mutant that also replaces an operator.
func (u *mutator) swap(kind string, n *ast.BinaryExpr, text, before, between, after string) {
	op := u.offset(n.OpPos)
	u.add(kind, n.OpPos, n, text, before, after, edit{op, op + len(n.Op.String()), 0, between})
}

func (u *mutator) add(kind string, pos token.Pos, n ast.Node, text, before, after string, edits ...edit) {
	at, from, to, rank := u.fset.Position(pos), u.offset(n.Pos()), u.offset(n.End()), len(u.mutants)+1
	edits = append(edits, edit{from, from, rank, before}, edit{to, to, -rank, after})
	u.mutants = append(u.mutants, mutant{at.String() + ":" + kind, at.Filename, u.pkg, kind, text, u.src, at.Line, from, to, edits})
}
