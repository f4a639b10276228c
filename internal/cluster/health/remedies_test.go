package health

import (
	"go/scanner"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/expect"
)

var (
	destructive = regexp.MustCompile(`\bdelete (the|unused|a) |topic (delete|trim)|partition recover|accept-rollback|restore-metadata|txn abort|etcdctl del|--force|shorte[nr].*retention`)
	consequence = regexp.MustCompile(`\b(destroys?|loses?|gives? up|deletes)\b`)
)

// literals returns the string literals of a file, and joins those of one concatenation.
func literals(t *testing.T, name string) []string {
	source, err := os.ReadFile(name)
	expect.NoError(t, err)
	var s scanner.Scanner
	s.Init(token.NewFileSet().AddFile(name, -1, len(source)), source, nil, 0)
	all := []string{""}
	for {
		switch _, kind, text := s.Scan(); kind {
		case token.EOF:
			return all
		case token.STRING:
			all[len(all)-1] += text[1 : len(text)-1]
		case token.COMMA, token.SEMICOLON:
			all = append(all, "")
		}
	}
}

func TestRemediesSayWhatTheyDestroy(t *testing.T) {
	names, err := filepath.Glob("*.go")
	expect.NoError(t, err)
	checked := 0
	for _, name := range append(names, "../../base/jobs/table.go") {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		for _, text := range literals(t, name) {
			if step := destructive.FindString(text); step != "" {
				if checked++; !consequence.MatchString(text) {
					t.Errorf("%s advises %q without saying what that destroys: %s", name, step, text)
				}
			}
		}
	}
	expect.That(checked > 10).Is(t, true)
}
