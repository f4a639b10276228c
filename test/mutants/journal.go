package main

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// A journal remembers results in a file, with one line of JSON for each. Without a path it stores none.
type journal struct {
	path    string
	results map[string]result
}

func openJournal(path string) (journal, error) {
	j := journal{path, map[string]result{}}
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return j, nil
	}
	for text := range bytes.Lines(data) {
		_ = json.Unmarshal(text, &j.results) // the mutant of a torn line is tested again
	}
	return j, err
}

func (j journal) add(key string, r result) error {
	if j.path == "" {
		return nil
	}
	f, err := os.OpenFile(j.path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	return errors.Join(json.NewEncoder(f).Encode(map[string]result{key: r}), f.Close())
}

// journalKey changes with the mutated file, the Go files of the tested package, and the settings.
func journalKey(m mutant, dir, settings string) (string, error) {
	sum := sha256.New()
	sum.Write(append(m.apply(), settings...))
	files, err := filepath.Glob(filepath.Join(dir, "*.go"))
	for _, file := range files {
		src, err := os.ReadFile(file)
		if err != nil {
			return "", err
		}
		sum.Write(src)
	}
	return fmt.Sprintf("%s %s %.8x", m.id, dir, sum.Sum(nil)), err
}
