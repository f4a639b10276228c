package cli

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/client/adminclient"
	"github.com/raftsman/raftsman/internal/schema"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// A scene is a cluster that has something to lose, and the attempts on it.
type scene struct {
	name     string
	start    func(*testing.T, *stage)
	attempts []attempt
}

// An attempt is a command or a request that would destroy something, and lacks consent.
type attempt struct {
	of   string // a command, a route's pattern, or SERVICE/METHOD
	path string // of a request; default: that of the route
	with string // the arguments, or the body
	code int    // the exit code, or the status
	then string // a command that shows the result of a request, if the response does not
	says string // tells a refusal for lack of consent from any other
}

// A stage is a scene that has started.
type stage struct {
	places map[string]string // replacements in the attempts
	addr   string            // of the HTTP port
	client *adminclient.Client
	// witnesses are commands that show what the scene has, with their output before the attempts.
	witnesses map[string]string
	// repair undoes the scene's failure after the attempts.
	repair func()
}

// TestNothingIsDestroyedWithoutConsent takes every command and route that can destroy something.
func TestNothingIsDestroyedWithoutConsent(t *testing.T) {
	t.Run("everything is classified", checkClassification)
	for _, sc := range scenes {
		t.Run(sc.name, func(t *testing.T) {
			s := &stage{
				places: map[string]string{"{dir}": t.TempDir()}, client: adminclient.Once(dial.TCP(time.Minute)),
				witnesses: make(map[string]string), repair: func() {},
			}
			sc.start(t, s)
			files := s.files(t)
			for _, a := range sc.attempts {
				code, said := s.try(t, a)
				if code != a.code || !strings.Contains(said, a.says) {
					t.Errorf("%s %s%s: got %d, want %d and %q in:\n%s", a.of, a.path, a.with, code, a.code, a.says, said)
				}
			}
			s.repair()
			s.checkWitnesses(t)
			now := s.files(t)
			for name, content := range files {
				if now[name] != content {
					t.Errorf("%s was changed or removed", name)
				}
			}
		})
	}
}

func checkClassification(t *testing.T) {
	var destroyers []string
	for _, sc := range scenes {
		for _, a := range sc.attempts {
			destroyers = append(destroyers, a.of)
		}
	}
	slices.Sort(destroyers)
	classes := make(map[string]int)
	for name, flag := range ownFlags {
		classes[name]++
		cmd, _, err := newRoot().Find(strings.Fields(name))
		expect.NoError(t, err)
		if f := cmd.Flags().Lookup(flag); f == nil || f.DefValue != "false" {
			t.Errorf("%s must have the flag --%s, which is off by default", name, flag)
		}
	}
	for _, name := range slices.Concat(readers, changers, ownConsent, slices.Compact(destroyers)) {
		classes[name]++
	}
	offered := slices.Concat(allCommands(), allRoutes(t), allMethods())
	for _, name := range offered {
		if classes[name] != 1 {
			t.Errorf("%q must be in exactly one class of consent_table_test.go, and is in %d", name, classes[name])
		}
	}
	for name := range classes {
		if !slices.Contains(offered, name) {
			t.Errorf("%q is classified, and does not exist", name)
		}
	}
}

func allCommands() (paths []string) {
	eachCommand(newRoot(), func(cmd *cobra.Command) {
		isGroup := cmd.HasSubCommands() && !cmd.HasAvailableLocalFlags()
		if !isGroup && cmd.HasParent() {
			paths = append(paths, strings.TrimPrefix(cmd.CommandPath(), "raftsman "))
		}
	})
	return paths
}

var (
	changingRoute = regexp.MustCompile(`"(POST|PUT|PATCH|DELETE) (/[^" ]*[^" /])"`)
	consoleAction = regexp.MustCompile(`"([\w-]+)":\s+action\(`)
)

// allRoutes reads the patterns from the source, because a ServeMux does not list them. The HTTP server
// takes no route that rules.go lacks, apart from those of the console and the registry.
func allRoutes(t *testing.T) (patterns []string) {
	for glob, prefix := range map[string]string{"../httpapi/rules.go": "", "../httpapi/dashboard/*.go": "", "../registry/*.go": schema.RegistryPath} {
		names, err := filepath.Glob(glob)
		expect.NoError(t, err)
		for _, name := range names {
			if strings.HasSuffix(name, "_test.go") {
				continue
			}
			source, err := os.ReadFile(name)
			expect.NoError(t, err)
			for _, m := range changingRoute.FindAllStringSubmatch(string(source), -1) {
				patterns = append(patterns, m[1]+" "+prefix+m[2])
			}
			for _, m := range consoleAction.FindAllStringSubmatch(string(source), -1) {
				patterns = append(patterns, "POST /api/dashboard/"+m[1])
			}
		}
	}
	return patterns
}

func allMethods() (names []string) {
	protoregistry.GlobalFiles.RangeFilesByPackage("raftsman.v1", func(file protoreflect.FileDescriptor) bool {
		for i := range file.Services().Len() {
			service := file.Services().Get(i)
			for j := range service.Methods().Len() {
				names = append(names, fmt.Sprint(service.Name(), "/", service.Methods().Get(j).Name()))
			}
		}
		return true
	})
	return names
}

func (s *stage) try(t *testing.T, a attempt) (code int, said string) {
	t.Helper()
	if !strings.Contains(a.of, "/") {
		return s.script(t, a.of+" "+a.with)
	}
	method, path, isRoute := strings.Cut(a.of, " ")
	if !isRoute {
		method = http.MethodPost
		path = "/raftsman.v1." + a.of
	}
	request := adminclient.Request{Method: method, Addr: s.addr, Path: cmp.Or(a.path, path), Body: []byte(s.fill(a.with))}
	resp, err := s.client.Do(t.Context(), request, 1<<20)
	expect.NoError(t, err)
	said = string(resp.Body)
	if a.then != "" {
		_, said = s.script(t, a.then)
	}
	return resp.Code, said
}

// script runs a command whose input is a pipe. The yes in it is no consent.
func (s *stage) script(t *testing.T, line string) (code int, said string) {
	t.Helper()
	in, answer, err := os.Pipe()
	expect.NoError(t, err)
	defer in.Close()
	_, err = answer.WriteString("yes\n")
	expect.NoError(t, err, answer.Close())
	var out, errs bytes.Buffer
	root := newRoot()
	root.SetIn(in)
	root.SetOut(&out)
	root.SetErr(&errs)
	root.SetArgs(strings.Fields(s.fill(line)))
	if err = root.ExecuteContext(t.Context()); err != nil {
		fmt.Fprintln(&errs, err)
	}
	return exitcode.Of(err), out.String() + errs.String()
}

func (s *stage) fill(text string) string {
	for name, value := range s.places {
		text = strings.ReplaceAll(text, name, value)
	}
	return text
}

// run runs commands that must succeed.
func (s *stage) run(t *testing.T, lines ...string) {
	t.Helper()
	for _, line := range lines {
		if code, said := s.script(t, line); code != 0 {
			t.Fatalf("%s: exit code %d\n%s", line, code, said)
		}
	}
}

// revisions matches the lines that show etcd's revision, which each status of a node changes.
var revisions = regexp.MustCompile(`(?m)^(etcd now|\d+ +127\.0\.0\.1:\d+ +\d+ +\d+ ).*\n`)

// witness notes a command's output as soon as that has a text. It must be the same after the attempts.
func (s *stage) witness(t *testing.T, line, has string) {
	t.Helper()
	testwait.For(t, line, func() error {
		code, said := s.script(t, line)
		if code != 0 || !strings.Contains(said, has) {
			return fmt.Errorf("exit code %d, and want %q in:\n%s", code, has, said)
		}
		s.witnesses[line] = revisions.ReplaceAllString(said, "")
		return nil
	})
}

func (s *stage) checkWitnesses(t *testing.T) {
	t.Helper()
	for _, line := range slices.Sorted(maps.Keys(s.witnesses)) {
		testwait.For(t, line+" to show what it did before", func() error {
			_, said := s.script(t, line)
			said = revisions.ReplaceAllString(said, "")
			if said != s.witnesses[line] {
				return fmt.Errorf("it was:\n%s\nand is:\n%s", s.witnesses[line], said)
			}
			return nil
		})
	}
}

// files returns the content of the scene's directory by name.
func (s *stage) files(t *testing.T) map[string]string {
	all := make(map[string]string)
	expect.NoError(t, filepath.WalkDir(s.places["{dir}"], func(name string, entry os.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := os.ReadFile(name)
		all[name] = string(content)
		return err
	}))
	return all
}

func TestNothingToDestroyNeedsNoConsent(t *testing.T) {
	startSecured(t)
	dir := t.TempDir()
	for _, line := range []string{
		"topic create empty", "topic trim empty --before end", "topic delete absent --if-exists", "topic delete ab* cd --if-exists",
		"group delete absent --if-exists", "group delete ab* --if-exists", "acl delete --all", "backup create " + dir, "backup prune --keep-last 1 " + dir, "cluster resize 1",
	} {
		expectLine(t, 0, "", line)
	}
	expectLine(t, 0, "acls: []", "apply -f - --prune")
}
