package main

import (
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestEdits(t *testing.T) {
	const source = "package p\n\nfunc f() {\n\tif x {\n\t\ta()\n\t}\n\n\ta()\n}\n\nfunc g() {\n\tb()\n}\n"
	for e, want := range map[edit]string{
		enter("g(", "hook()"):         "func g() { hook()\n",
		before("f(", "a()", "hook()"): "\t\ta()\n\t}\n\n\thook(); a()\n",
		before("f(", "b()", "hook()"): "", // it is in another function
		replace("c()", "hook()"):      "",
	} {
		if got, err := apply(source, []edit{e}); (err != nil) != (want == "") || !strings.Contains(got, want) {
			t.Errorf("%v: got %q, %v", e, got, err)
		}
	}
}

func TestToolchainsThatDoNotFit(t *testing.T) {
	for tc, want := range map[toolchain]string{
		{"/go", "go1.99.0", "/mod"}:       "not go1.99.0",
		{"/mod/go", "go1.27.1", "/mod"}:   "module cache",
		{t.TempDir(), "go1.27.1", "/mod"}: "no such file",
	} {
		if _, err := tc.patch(); !errors.Is(err, errNoFit) || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: got %v; want %q", tc, err, want)
		}
	}
}

func TestAnOverlayThatDoesNotCompileIsNoFit(t *testing.T) {
	dir := t.TempDir()
	file, err := store(dir, "sim.go", []byte("package utf8\n\nvar _ = missing\n"))
	if err != nil {
		t.Fatal(err)
	}
	overlay, err := store(dir, "overlay.json", fmt.Appendf(nil, `{"Replace": {%q: %q}}`, filepath.Join(goroot(t), "src/unicode/utf8/sim.go"), file))
	if err != nil {
		t.Fatal(err)
	}
	if err := compile(overlay, map[string]string{"unicode/utf8/sim.go": ""}); !errors.Is(err, errNoFit) || !strings.Contains(err.Error(), "missing") {
		t.Errorf("got %v", err)
	}
}

func goroot(t *testing.T) string {
	out, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(string(out))
}
