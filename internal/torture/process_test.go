package torture

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestStopProcess: a node that fails while it stops is noticed, by whoever has stopped it
// and in the end; one that had no time to listen for the signal has not failed.
func TestStopProcess(t *testing.T) {
	for _, c := range []struct {
		name, script string
		fails        bool
	}{
		{"in order", "trap 'exit 0' TERM", false},
		{"just started", "", false},
		{"fails", "trap 'echo panic; exit 2' TERM", true},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := t.TempDir()
			m := &member{id: 1, program: filepath.Join(dir, "node"), processLog: filepath.Join(dir, "log")}
			if err := os.WriteFile(m.program, []byte("#!/bin/sh\n"+c.script+"\necho ready\nwhile :; do sleep 0.1; done\n"), 0o755); err != nil {
				t.Fatal(err)
			}
			var err error
			if m.runs, err = startProcess(m); err != nil {
				t.Fatal(err)
			}
			for said := ""; !strings.Contains(said, "ready"); {
				if !wait(t.Context(), pause) {
					t.Fatal("it does not start")
				}
				b, err := os.ReadFile(m.processLog)
				if err != nil {
					t.Fatal(err)
				}
				said = string(b)
			}
			l := &local{nodes: []*member{m}}
			_, _, err = l.restart(t.Context(), rng(1))
			if died := l.died(); (err != nil) != c.fails || (died != nil) != c.fails {
				t.Errorf("stopped with %v, and died with %v", err, died)
			}
		})
	}
}

// TestNodeThatGaveUpIsStartedAgain: one that refuses to rebuild itself for now has kept its
// promise. One that ends for any other reason stays down, and spoils the verdict.
func TestNodeThatGaveUpIsStartedAgain(t *testing.T) {
	for said, again := range map[string]bool{
		"log is damaged (it does not rebuild itself: etcd cannot be asked what the others have)": true,
		"panic: BUG": false,
	} {
		dir := t.TempDir()
		m := &member{id: 1, program: filepath.Join(dir, "node"), processLog: filepath.Join(dir, "log")}
		script := "#!/bin/sh\n[ -e $0.ran ] && exec sleep 600\ntouch $0.ran\necho '" + said + "'\nexit 1\n"
		if err := os.WriteFile(m.program, []byte(script), 0o755); err != nil {
			t.Fatal(err)
		}
		m.start = func() (engine, error) { return startProcess(m) }
		var err error
		if m.runs, err = m.start(); err != nil {
			t.Fatal(err)
		}
		<-m.runs.(*process).Done()
		l := &local{nodes: []*member{m}}
		if first, second := l.died(), l.died(); first == nil || (second == nil) != again {
			t.Errorf("%s: died with %v, and then with %v", said, first, second)
		}
		if err := m.runs.(killable).kill(); err != nil {
			t.Error(err)
		}
	}
}
