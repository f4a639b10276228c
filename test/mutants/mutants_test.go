package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestKinds(t *testing.T) {
	f := func(code string, want ...string) {
		t.Helper()
		mutants, err := mutantsOf("a.go", []byte("package a\nfunc f() {\n"+code+"\n}"))
		var got []string
		for _, m := range mutants {
			got = append(got, m.lineWith(m.text))
		}
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("got %q, %v, want %q", got, err, want)
		}
	}
	f("return a < b", "return a <= b")
	f("return a && b", "return (a || b)", "return (a || true) && b", "return a && (b || true)")
	f("return err != nil || b", "return (err != nil && b)", "return err != nil || (b && false)")
	f("if a { return }", "if !(a) { return }", "if (a) && false { return }")
	f("const a = 1 < 2")
	f("a++", "if false { a++ }")
	f("switch { default: g() }", "switch { default: if false { g() } }")
	f("a := 1")
	f("mu.Lock()")
	f("if err != nil { return }")
	f(`if a > b { logger.Warn("late") }`)
	f("if invariants.Enabled { check() }")
}

func write(t *testing.T, name, text string) {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, []byte(text), 0o644)); err != nil {
		t.Fatal(err)
	}
}

func inModule(t *testing.T) {
	t.Chdir(t.TempDir())
	write(t, "go.mod", "module m\ngo 1.24\n")
}

func TestDraw(t *testing.T) {
	inModule(t)
	write(t, "a.go", "package a\nfunc f() {\na++\nb++\nc++\nd++\n}\n")
	for _, args := range []string{"init -b main", "add .", "-c user.name=a -c user.email=a@example.com -c commit.gpgsign=false commit -m a"} {
		if _, err := output("git", strings.Fields(args)...); err != nil {
			t.Fatal(err)
		}
	}
	write(t, "a.go", "package a\nfunc f() {\nb++\nc++\nd--\ne++\n}\n")
	write(t, "new.go", "package a\nvar b = 1 < 2\n")
	ids := func(args string) (all []string) {
		mutants, err := draw(parse(strings.Fields(args)))
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range mutants {
			all = append(all, m.id)
		}
		return all
	}
	if got := fmt.Sprint(slices.Sorted(slices.Values(ids("")))); got != "[a.go:5:1:drop a.go:6:1:drop new.go:2:11:boundary]" {
		t.Errorf("the changed lines have the mutants %s", got)
	}
	const sample = "-n 4 -kinds drop ."
	if first, again, other := ids(sample), ids(sample), ids("-seed 2 "+sample); len(first) != 4 || !slices.Equal(first, again) || slices.Equal(first, other) {
		t.Errorf("one seed draws %v and %v, and another %v", first, again, other)
	}
	for _, args := range []string{"-base missing", "-kinds typo", "-only a.go:1:1:drop", "-n 1 ./missing"} {
		if _, err := draw(parse(strings.Fields(args))); err == nil {
			t.Errorf("%s is accepted", args)
		}
	}
}

func TestVerdicts(t *testing.T) {
	if testing.Short() {
		t.Skip("it links eight test binaries")
	}
	inModule(t)
	root := os.Getenv("PWD")
	write(t, "overlay.json", fmt.Sprintf(`{"Replace":{"%s/a/hidden.go":""}}`, root))
	write(t, "a/hidden.go", "package other")
	t.Setenv("GOFLAGS", overlayFlag.ReplaceAllString(os.Getenv("GOFLAGS"), "")+" -tags=chosen -overlay="+root+"/overlay.json")
	write(t, "a/a.go", `package a
var Own, Other, Untested, Done bool
func init() {
Own = true
Other = true
Untested = true
}
func Unused() { Own = false }
func Finish() { Done = true }
`)
	const test = "//go:build chosen\npackage a_test\nimport (\"m/a\"; \"testing\")\nfunc Test%s(t *testing.T) { for a.Finish(); !a.Done; {}; if !a.%[1]s { t.Fail() } }"
	write(t, "a/a_test.go", fmt.Sprintf(test, "Own"))
	write(t, "b/b_test.go", fmt.Sprintf(test, "Other"))
	f := func(args string, want ...string) {
		t.Helper()
		var out strings.Builder
		err := run(t.Context(), parse(strings.Fields(args)), &out)
		for _, text := range want {
			if got := fmt.Sprintln(out.String(), err); !strings.Contains(got, text) {
				t.Errorf("%q is not in:\n%s", text, got)
			}
		}
	}
	const four = "-also ./b -only a/a.go:8:17:drop,a/a.go:4:1:drop,a/a.go:5:1:drop,a/a.go:6:1:drop"
	f(four, "4:1:drop by a TestOwn", "5:1:drop by b TestOther", "survived: a/a.go:6:1:drop", "not reached: a/a.go:8:17:drop",
		"2 of 4 survived, and no test reached 1 of them; 2 failed a test and 0 timed out", errSurvivors.Error())
	f("-reach -run Own "+four, "not reached: a/a.go:8:17:drop", "no test reached 1 of 4")
	f("-timeout 100ms -only a/a.go:9:17:drop", "0 of 1 survived", "0 failed a test and 1 timed out", "<nil>")
	f("-allow 1 -only a/a.go:6:1:drop,a/a.go:6:1:drop", "1 of 1 survived", "<nil>")
	f("-run TestOwn/sub -only a/a.go:6:1:drop", "matches no test")

	write(t, "a/a_test.go", "package a\nimport \"testing\"\nfunc TestBroken(t *testing.T) { t.Fail() }")
	f("-allow 1 -only a/a.go:4:1:drop", "1 of 1 survived", "were left out: a TestBroken")
}

// TestSwitchesActAsPrinted compares each switch with the change that is printed for it, for all inputs.
func TestSwitchesActAsPrinted(t *testing.T) {
	inModule(t)
	const body = "type named bool; var _ named = a>b; if a<b&&b>=c&&a!=1 || c<=a || !(b>1 || a==c) { r++ }; return r"
	const function = "func(a, b, c int) (r int) {\n%s\n}"
	mutants, err := mutantsOf("f.go", fmt.Appendf(nil, "package main\nvar f = "+function, body))
	if err != nil {
		t.Fatal(err)
	}
	for name, src := range plant(mutants) {
		write(t, name, string(src))
	}
	var printed string
	for _, m := range mutants {
		printed += fmt.Sprintf(function+",", m.lineWith(m.text))
	}
	write(t, "main.go", `package main
import "fmt"
var printed = []func(a, b, c int) int{`+printed+fmt.Sprintf(function, body)+`}
func main() {
	for i, g := range printed {
		mutantSwitches = make([]mutantSwitch, len(printed))
		mutantSwitches[i].on = true
		for n := range 64 {
			if f(n%4, n/4%4, n/16) != g(n%4, n/4%4, n/16) { fmt.Println("mutant", i, "differs for", n) }
		}
	}
	fmt.Println(len(printed)-1, "compared")
}`)
	if got, err := output("go", "run", "."); err != nil || !slices.Equal(got, []string{"20 compared"}) {
		t.Errorf("%q, %v", got, err)
	}
}
