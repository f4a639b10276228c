package lint

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/expect"
)

var update = flag.Bool("update", false, "draw the picture of the layers again")

const (
	architecturePage = "../../../docs/internals/architecture.md"
	maxFolders       = 30
)

var (
	layerRow = regexp.MustCompile("(?m)^\\| \\[`([a-z/]+)`\\]\\(")
	picture  = regexp.MustCompile("(?s)```mermaid\n.*?```")
)

// TestImportsPointDown takes the order of the layers from the architecture page.
func TestImportsPointDown(t *testing.T) {
	order := layersOf(readArchitecture(t))
	imports := layerImports(t)
	for layer, imported := range imports {
		position := slices.Index(order, layer)
		if position < 0 {
			t.Errorf("%s is not in the table of layers in %s", layer, architecturePage)
			continue
		}
		for _, other := range imported {
			if slices.Index(order, other) < position {
				t.Errorf("%s imports %s, which is not below it in %s", layer, other, architecturePage)
			}
		}
	}
	for _, layer := range order {
		if _, exists := imports[layer]; !exists {
			t.Errorf("%s lists %s, which has no package", architecturePage, layer)
		}
	}
}

func TestFoldersAreFew(t *testing.T) {
	folders, err := os.ReadDir("../..")
	expect.NoError(t, err)
	if len(folders) > maxFolders {
		t.Errorf("internal/ has %d folders, more than %d: put the new package into the layer that it belongs to", len(folders), maxFolders)
	}
}

func TestPictureShowsTheImports(t *testing.T) {
	page := readArchitecture(t)
	want := draw(layersOf(page), layerImports(t))
	if *update {
		page = picture.ReplaceAllLiteralString(page, want)
		expect.NoError(t, os.WriteFile(architecturePage, []byte(page), 0o644))
	}
	if picture.FindString(page) != want {
		t.Error("the picture of the layers is outdated: run go test ./internal/testkit/lint -run TestPicture -update")
	}
}

func readArchitecture(t *testing.T) string {
	t.Helper()
	page, err := os.ReadFile(architecturePage)
	expect.NoError(t, err)
	return string(page)
}

// layersOf returns the layers that the page lists, from the top.
func layersOf(page string) []string {
	var order []string
	for _, row := range layerRow.FindAllStringSubmatch(page, -1) {
		order = append(order, row[1])
	}
	return order
}

// layerOf returns the name of a package's layer, or "" for a package outside of internal/ and pkg/.
func layerOf(importPath string) string {
	relative, ours := strings.CutPrefix(importPath, module)
	top, rest, _ := strings.Cut(relative, "/")
	folder, _, _ := strings.Cut(rest, "/")
	switch {
	case ours && top == "internal":
		return folder
	case ours && top == "pkg":
		return "pkg/" + folder
	}
	return ""
}

// layerImports returns the other layers that each layer imports.
func layerImports(t *testing.T) map[string][]string {
	imports := make(map[string][]string)
	for path, importedPaths := range packages(t) {
		layer := layerOf(path)
		if layer == "" {
			continue
		}
		others := imports[layer]
		for _, imported := range importedPaths {
			other := layerOf(imported)
			if other != "" && other != layer {
				others = append(others, other)
			}
		}
		slices.Sort(others)
		imports[layer] = slices.Compact(others)
	}
	return imports
}

// draw returns a diagram with an arrow for each import that a longer path of arrows does not imply.
func draw(order []string, imports map[string][]string) string {
	node := func(layer string) string {
		if name, public := strings.CutPrefix(layer, "pkg/"); public {
			return fmt.Sprintf("%s[%s]", name, layer)
		}
		return layer
	}
	reaches := make(map[string][]string)
	var lines []string
	for _, layer := range slices.Backward(order) {
		var implied, targets []string
		for _, other := range imports[layer] {
			implied = append(implied, reaches[other]...)
		}
		for _, other := range imports[layer] {
			if !slices.Contains(implied, other) {
				targets = append(targets, node(other))
			}
		}
		reached := slices.Concat(implied, imports[layer])
		slices.Sort(reached)
		reaches[layer] = slices.Compact(reached)
		if len(targets) > 0 {
			lines = append(lines, fmt.Sprintf("  %s --> %s\n", node(layer), strings.Join(targets, " & ")))
		}
	}
	slices.Reverse(lines)
	return "```mermaid\nflowchart TB\n" + strings.Join(lines, "") + "```"
}
