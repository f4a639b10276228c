package child

import (
	"os"
	"os/exec"
	"testing"
	"time"
)

// The test binary runs again as the parent. Its child inherits a pipe, which closes when both are gone.
func TestChildDiesWithParent(t *testing.T) {
	if os.Getenv("CHILD_TEST_PARENT") != "" {
		cmd := exec.Command("sleep", "60")
		cmd.Stdout = os.Stdout
		if err := Start(cmd); err != nil {
			t.Fatal(err)
		}
		return
	}
	parent := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	parent.Env, parent.WaitDelay = Environ("CHILD_TEST_PARENT=1"), 30*time.Second
	if out, err := parent.Output(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}
