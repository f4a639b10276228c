//go:build compat

package compat

import (
	"errors"
	"flag"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

var transcript = flag.Bool("transcript", false, "log what each case of TestBehaviour did with the release")

// TestBehaviour runs each script against a cluster of the release and one of the working
// tree, and compares what every case did.
func TestBehaviour(t *testing.T) {
	t.Parallel()
	eachRelease(t, func(t *testing.T, release, current *version) {
		t.Parallel()
		for _, name := range scripts {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				compareScript(t, name, release, current)
			})
		}
	})
}

// scripts are the files in testdata.
var scripts = []string{"examples", "commands", "http", "secured", "records", "mirrors"}

// scriptFlags are further flags of the nodes in a script.
var scriptFlags = map[string]string{
	"records": "--tiered-storage tiers --schema-registry http://{registry}",
	"mirrors": "--mirror-credentials-dir .",
}

// switches are the variables with which the working tree's commands behave like a release
// that a later one contradicts.
var switches = map[string][]string{"fa460aa": {"RAFTSMAN_COMPAT=1"}}

func compareScript(t *testing.T, name string, release, current *version) {
	steps := withExamples(t, release, readScript(t, name, release))
	if len(steps) == 0 {
		t.Skip("the release is older than every case")
	}
	routes, err := release.source(t).Routes()
	if err != nil {
		t.Fatal(err)
	}
	newCluster := func(v *version, env []string) *cluster {
		return &cluster{version: v, env: env, flags: scriptFlags[name], secured: name == "secured", routes: routes}
	}
	old, tree := newCluster(release, nil), newCluster(current, slices.Clone(switches[release.name]))
	old.prepare(t, nil) // a release cannot be fixed
	tree.prepare(t, panicText.FindString)
	var before []result
	var wg sync.WaitGroup
	wg.Go(func() { before, err = old.play(t.Context(), steps) })
	now, treeErr := tree.play(t.Context(), steps)
	wg.Wait()
	if err != nil {
		t.Errorf("release %s: %v", release.name, err)
	}
	if treeErr != nil {
		t.Errorf("the working tree: %v", treeErr)
	}
	checkCases(t, steps, before)

	tolerance := Tolerance{Varying: readPaths(t, "varying.txt"), Transient: readPaths(t, "transient.txt")}
	var differences []string
	for i := range min(len(before), len(now)) {
		differences = append(differences, tolerance.Differences(steps[i].line+" => ", before[i].observed, now[i].observed)...)
		if panicText.MatchString(now[i].stderr) {
			t.Errorf("%s panicked: %s", steps[i].line, now[i].stderr)
		} else if now[i].failed && !before[i].failed {
			t.Logf("%s now fails: %s", steps[i].line, now[i].stderr)
		}
	}
	reportChanged(t, differences)
}

// checkCases keeps the guard from passing because a mistaken case fails with both versions.
func checkCases(t *testing.T, steps []step, released []result) {
	examples, succeeded := 0, 0
	for i, r := range released {
		s := steps[i]
		if *transcript {
			t.Logf("%v %s => %s %q", r.took.Round(time.Millisecond), s.line, show(r.observed), r.stderr)
		}
		if s.example {
			examples++
			if !r.failed {
				succeeded++
			}
		} else if r.failed && !s.fails {
			t.Errorf("%s: fails with the release; begin the line with ! if it is meant to: %.300s %q", s.line, show(r.observed), r.stderr)
		}
	}
	t.Logf("%d cases, including %d examples of which %d succeed with the release", len(released), examples, succeeded)
	if succeeded < examples*3/4 {
		t.Error("too few examples succeed with their own release: create what they need in the script")
	}
}

// reportChanged fails for each difference that is not accepted, and for each accepted
// difference of this test that did not occur.
func reportChanged(t *testing.T, differences []string) {
	t.Helper()
	unexpected, unused := Unaccepted(differences, readAccepted(t)[t.Name()])
	for _, d := range unexpected {
		t.Errorf("changed: %.1500s", d)
	}
	if len(unexpected) > 0 {
		t.Log("Scripts written against the release would break. Restore the behaviour, or see docs/internals/compatibility.md for the exceptions.")
	}
	if len(unused) > 0 && !t.Failed() { // a failed script may not have reached them
		t.Errorf("these entries of accepted.txt match no difference:\n%s", strings.Join(unused, "\n"))
	}
}

// readPaths returns a pattern for the paths whose end matches a line of the file.
func readPaths(t *testing.T, file string) *regexp.Regexp {
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return regexp.MustCompile("(" + strings.Join(commandLines(string(text)), "|") + ")$")
}

func readAccepted(t *testing.T) map[string][]string {
	text, err := os.ReadFile("accepted.txt")
	accepted, parseErr := ParseAccepted(string(text))
	if err := errors.Join(err, parseErr); err != nil {
		t.Fatal(err)
	}
	return accepted
}

// TestAcceptedSections finds entries that no test would ever look at.
func TestAcceptedSections(t *testing.T) {
	accepted := readAccepted(t)
	all, err := versions()
	if err != nil {
		t.Fatal(err)
	}
	for _, release := range all[1:] {
		delete(accepted, "TestFlagDefaults/"+release.name)
		for _, name := range scripts {
			if len(readScript(t, name, release)) > 0 {
				delete(accepted, "TestBehaviour/"+release.name+"/"+name)
			}
		}
	}
	for name := range accepted {
		t.Errorf("accepted.txt: no test is called %s", name)
	}
}
