package main

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// dataPackages guard the records. A sample is drawn from them unless others are named.
var dataPackages = []string{
	"./internal/storage/...", "./pkg/replication", "./internal/replica/partition/...", "./internal/replica/tiering",
	"./internal/replica/tierstore", "./internal/delivery/...", "./internal/coordinator/transactions", "./internal/coordinator/txn",
	"./internal/mirror/...", "./internal/cluster/controller",
}

var (
	// exempt matches the files of test tools, metrics and assertions.
	exempt = regexp.MustCompile(`^(test|internal/testkit)/|(test|/faulty)/|(metrics|invariants|/vfs/(mem\w*|freeze|slow|capped|fail))\.go$`)
	hunk   = regexp.MustCompile(`^@@ \S+ \+(\d+)(?:,(\d+))? @@`)
)

// draw returns the mutants that the options select, shuffled by the seed.
func draw(o options) (mutants []mutant, err error) {
	kinds := split(o.kinds)
	for _, kind := range kinds {
		if !slices.Contains(split(allKinds), kind) {
			return nil, fmt.Errorf("unknown kind %q: choose among %s", kind, allKinds)
		}
	}
	if o.only != "" {
		return lookUp(split(o.only))
	}
	patterns, changed := dataPackages, changes(nil)
	if o.base != "" {
		patterns = []string{"./..."}
		if changed, err = changesSince(o.base); err != nil {
			return nil, err
		}
	}
	if len(o.packages) > 0 {
		patterns = o.packages
	}
	files, err := goList(`{{range .GoFiles}}{{$.Dir}}/{{.}}{{"\n"}}{{end}}`, patterns)
	if err != nil {
		return nil, err
	}
	for _, file := range slices.DeleteFunc(files, exempt.MatchString) {
		all, err := mutantsIn(file)
		if err != nil {
			return nil, err
		}
		for _, m := range all {
			if slices.Contains(kinds, m.kind) && (o.base == "" || changed[line{file, m.line}] || changed[line{file, 0}]) {
				mutants = append(mutants, m)
			}
		}
	}
	rand.New(rand.NewPCG(o.seed, 0)).Shuffle(len(mutants), func(i, j int) { mutants[i], mutants[j] = mutants[j], mutants[i] })
	return mutants, nil
}

func mutantsIn(file string) ([]mutant, error) {
	src, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	return mutantsOf(file, src)
}

func lookUp(ids []string) (mutants []mutant, err error) {
	for _, id := range slices.Compact(slices.Sorted(slices.Values(ids))) {
		file, _, _ := strings.Cut(id, ":")
		all, err := mutantsIn(file)
		if err != nil {
			return nil, err
		}
		i := slices.IndexFunc(all, func(m mutant) bool { return m.id == id })
		if i < 0 {
			return nil, fmt.Errorf("there is no mutant %s: if the file has changed, find its new id with -list", id)
		}
		mutants = append(mutants, all[i])
	}
	return mutants, nil
}

type line struct {
	file   string
	number int // 0 stands for all lines
}

type changes map[line]bool

// changesSince returns the work tree's new and changed lines, committed or not.
func changesSince(base string) (changes, error) {
	diff, err := output("git", "diff", "--merge-base", "--unified=0", "--no-prefix", "--no-color", "--no-ext-diff", "--relative", base, "--", "*.go")
	if err != nil {
		return nil, fmt.Errorf("%w; name a commit with -base", err)
	}
	changed, file := changes{}, ""
	for _, text := range diff {
		if name, ok := strings.CutPrefix(text, "+++ "); ok {
			file = name
		} else if m := hunk.FindStringSubmatch(text); m != nil {
			first, _ := strconv.Atoi(m[1])
			count, _ := strconv.Atoi(cmp.Or(m[2], "1"))
			for i := range count {
				changed[line{file, first + i}] = true
			}
		}
	}
	untracked, err := output("git", "ls-files", "--others", "--exclude-standard", "*.go")
	for _, file := range untracked {
		changed[line{file, 0}] = true
	}
	return changed, err
}

// goList returns the paths that a template of go list prints, relative to the working directory.
func goList(template string, patterns []string) ([]string, error) {
	root, err := os.Getwd()
	if err != nil || len(patterns) == 0 {
		return nil, err
	}
	paths, err := output("go", append([]string{"list", "-find", "-f", template}, patterns...)...)
	for i := 0; i < len(paths) && err == nil; i++ {
		paths[i], err = filepath.Rel(root, paths[i])
	}
	return paths, err
}

// output returns the lines that a command prints, without empty ones.
func output(name string, args ...string) ([]string, error) {
	var stderr strings.Builder
	cmd := exec.Command(name, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w: %s", name, args[0], err, strings.TrimSpace(stderr.String()))
	}
	return strings.FieldsFunc(string(out), func(r rune) bool { return r == '\n' }), nil
}
