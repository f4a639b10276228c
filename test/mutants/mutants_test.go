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
			got = append(got, string(m.lineOf(m.apply())))
		}
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("got %q, %v, want %q", got, err, want)
		}
	}
	f("return a < b", "return a <= b")
	f("return a && b", "return a || b", "return (true || a) && b", "return a && (true || b)")
	f("return err != nil || b", "return err != nil && b", "return err != nil || (false && b)")
	f("if a { return }", "if !(a) { return }", "if false && (a) { return }")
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
		t.Skip("it links nine test binaries")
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
func f() int { (panic)(0) }
func Finish() { Done = true }
`)
	const test = "//go:build chosen\npackage a_test\nimport (\"m/a\"; \"testing\")\nfunc Test%s(t *testing.T) { for a.Finish(); !a.Done; {}; if !a.%[1]s { t.Fail() } }"
	write(t, "a/a_test.go", fmt.Sprintf(test, "Own"))
	write(t, "b/b_test.go", fmt.Sprintf(test, "Other"))
	f := func(args string, want ...string) {
		t.Helper()
		var out strings.Builder
		err := run(t.Context(), parse(strings.Fields("-journal journal "+args)), &out)
		for _, text := range want {
			if got := fmt.Sprintln(out.String(), err); !strings.Contains(got, text) {
				t.Errorf("%q is not in:\n%s", text, got)
			}
		}
	}
	const three = "-n 3 -also ./b -only a/a.go:8:16:drop,a/a.go:4:1:drop,a/a.go:5:1:drop,a/a.go:6:1:drop,a/a.go:9:17:drop"
	f(three, "4:1:drop a --- FAIL: TestOwn", "5:1:drop b --- FAIL: TestOther", "-only a/a.go:6:1:drop -also ./b\n",
		"1 of 3 survived; 2 failed a test and 0 timed out; 1 more did not compile", errSurvivors.Error())
	f("-timeout 100ms -only a/a.go:9:17:drop", "0 of 1 survived; 0 failed a test and 1 timed out", "<nil>")

	write(t, "a/broken.s", "no test can run with this file")
	f("-allow 1 "+three, "1 of 3 survived", "<nil>")
	write(t, "a/new_test.go", "package a")
	f(three, "the unmutated tests of a fail")
}
