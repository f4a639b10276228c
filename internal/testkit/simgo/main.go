// Command simgo writes an overlay for the installed Go, and prints the flag that makes the go command use it:
//
//	go test $(go run ./internal/testkit/simgo) ./...
//
// A program that is built with the overlay behaves as usual, unless package simtest starts it as a simulation.
// If the overlay does not fit the installed Go or does not compile, simgo says so on standard error, prints no flag
// and succeeds.
// ADR 28 explains the design.
package main

import (
	"crypto/sha256"
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"go/version"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
)

// added holds the files that the overlay adds to the standard library.
//
//go:embed all:_std
var added embed.FS

var errNoFit = errors.New("the simulation's overlay does not fit this Go")

// toolchain holds values of `go env`.
type toolchain struct{ GOROOT, GOVERSION, GOMODCACHE string }

func main() {
	switch overlay, err := run(); {
	case errors.Is(err, errNoFit):
		fmt.Fprintf(os.Stderr, "simgo: %v. Cluster tests use TCP and real time, and seeds do not replay.\n", err)
	case err != nil:
		fmt.Fprintln(os.Stderr, "simgo:", err)
		os.Exit(1)
	default:
		fmt.Println("-overlay=" + overlay)
	}
}

func run() (overlay string, err error) {
	out, err := exec.Command("go", "env", "-json", "GOROOT", "GOVERSION", "GOMODCACHE").Output()
	if err != nil {
		return "", fmt.Errorf("go env: %w", err)
	}
	var tc toolchain
	if err := json.Unmarshal(out, &tc); err != nil {
		return "", fmt.Errorf("go env: %w", err)
	}
	files, err := tc.patch()
	if err != nil {
		return "", err
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	dir := filepath.Join(cache, "raftsman", "simgo")
	replace := make(map[string]string)
	for name, text := range files {
		if replace[filepath.Join(tc.GOROOT, "src", name)], err = store(dir, filepath.Base(name), []byte(text)); err != nil {
			return "", err
		}
	}
	encoded, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	if overlay, err = store(dir, "overlay.json", encoded); err != nil {
		return "", err
	}
	return overlay, compile(overlay, files)
}

// compile builds the changed packages. The tests then find them in the build cache.
func compile(overlay string, files map[string]string) error {
	args := []string{"build", "-overlay=" + overlay}
	for name := range files {
		args = append(args, path.Dir(name))
	}
	if out, err := exec.Command("go", args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%w: it does not compile: %w: %.500s", errNoFit, err, strings.TrimSpace(string(out)))
	}
	return nil
}

// patch returns the text of each changed or added file, by its path below GOROOT/src.
func (tc toolchain) patch() (map[string]string, error) {
	release, _, _ := strings.Cut(tc.GOVERSION, " ")
	if version.Lang(release) != checkedRelease {
		return nil, fmt.Errorf("%w: it needs %s, not %s", errNoFit, checkedRelease, tc.GOVERSION)
	}
	if strings.HasPrefix(tc.GOROOT, tc.GOMODCACHE+string(filepath.Separator)) {
		return nil, fmt.Errorf("%w: a toolchain in the module cache cannot be overlaid, so install %s itself", errNoFit, release)
	}
	files := make(map[string]string)
	for name, list := range edits {
		source, err := os.ReadFile(filepath.Join(tc.GOROOT, "src", name))
		if err == nil {
			files[name], err = apply(string(source), list)
		}
		if err != nil {
			return nil, fmt.Errorf("%w: %s: %w", errNoFit, name, err)
		}
	}
	return files, fs.WalkDir(added, "_std", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		source, err := added.ReadFile(name)
		files[strings.TrimPrefix(name, "_std/")] = string(source)
		return err
	})
}

// store names a file after its content and writes it atomically, so concurrent builds can share dir.
func store(dir, name string, content []byte) (file string, err error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	file = filepath.Join(dir, fmt.Sprintf("%.8x-%s", sha256.Sum256(content), name))
	partial := fmt.Sprint(file, ".", os.Getpid())
	if err := os.WriteFile(partial, content, 0o644); err != nil {
		return "", err
	}
	return file, os.Rename(partial, file)
}
