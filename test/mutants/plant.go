package main

import (
	"bytes"
	"cmp"
	_ "embed"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

//go:embed switches/switches.go
var switches []byte

var overlayFlag = regexp.MustCompile(`-overlay=([^\s'"]+)`)

// An edit replaces src[from:to] with text, in which # stands for the mutant's number.
type edit struct {
	from, to int
	rank     int // orders the edits at one position
	text     string
}

// plant returns the files that hold all mutants at once, each behind a switch.
func plant(mutants []mutant) map[string][]byte {
	files, edits := map[string][]byte{}, map[string][]edit{}
	for i, m := range mutants {
		if files[m.file] == nil {
			files[m.file] = m.src
			files[filepath.Join(filepath.Dir(m.file), "mutant_switches.go")] = bytes.Replace(switches, []byte("package switches"), []byte("package "+m.pkg), 1)
		}
		for _, e := range m.edits {
			e.text = strings.ReplaceAll(e.text, "#", strconv.Itoa(i))
			edits[m.file] = append(edits[m.file], e)
		}
	}
	for file, all := range edits {
		slices.SortFunc(all, func(a, b edit) int { return cmp.Or(a.from-b.from, a.rank-b.rank) })
		src, out, copied := files[file], []byte(nil), 0
		for _, e := range all {
			out, copied = append(append(out, src[copied:e.from]...), e.text...), e.to
		}
		files[file] = append(out, src[copied:]...)
	}
	return files
}

// writeOverlay adds files to the overlay in GOFLAGS, if there is one. The go command takes only one.
func writeOverlay(dir string, files map[string][]byte) (string, error) {
	overlay := struct{ Replace map[string]string }{map[string]string{}}
	if given := overlayFlag.FindStringSubmatch(os.Getenv("GOFLAGS")); given != nil {
		text, err := os.ReadFile(given[1])
		if err = cmp.Or(err, json.Unmarshal(text, &overlay)); err != nil {
			return "", fmt.Errorf("the overlay in GOFLAGS: %w", err)
		}
	}
	for file, src := range files {
		overlay.Replace[file] = filepath.Join(dir, fmt.Sprint(len(overlay.Replace), filepath.Base(file)))
		if err := os.WriteFile(overlay.Replace[file], src, 0o600); err != nil {
			return "", err
		}
	}
	path := filepath.Join(dir, "overlay.json")
	text, err := json.Marshal(overlay)
	return path, cmp.Or(err, os.WriteFile(path, text, 0o600))
}
