package torture_test

import (
	"encoding/json"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/cli"
	"github.com/raftsman/raftsman/internal/torture/check"
)

// TestMain makes the test binary raftsman when it is given a command.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && !strings.HasPrefix(os.Args[1], "-") {
		os.Exit(cli.Main("test"))
	}
	os.Exit(m.Run())
}

// TestSecureWhileRunning secures three processes and rotates their CA under load. Nothing is lost,
// and no request fails.
func TestSecureWhileRunning(t *testing.T) {
	if testing.Short() || runtime.GOOS != "linux" {
		t.Skip("it takes two rolling restarts, and needs Linux")
	}
	t.Parallel()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), self, "torture", "--processes", "--secure-while-running",
		"--duration", "4s", "--partitions", "3", "--rate", "60", "--dir", t.TempDir(), "--quiet", "-o", "json")
	var complaint strings.Builder
	cmd.Stderr = &complaint
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v\n%s\n%s", err, &complaint, out)
	}
	var r check.Report
	if err := json.Unmarshal(out, &r); err != nil {
		t.Fatal(err)
	}
	if r.Operations["step ok"] != 8 || r.Operations["request ok"] == 0 || r.Operations["verify ok"] != 1 || r.Records == 0 || r.Requests.Failed != 0 {
		t.Errorf("%s", out)
	}
}
