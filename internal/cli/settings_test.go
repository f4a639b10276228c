package cli

import (
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/testkit/clitest"
)

func TestConfigPrint(t *testing.T) {
	for _, format := range output.Formats {
		clitest.ClearEnv(t)
		t.Setenv("RAFTSMAN_ETCD_USER", "root:hunter2")
		t.Setenv("ETCDCTL_ENDPOINTS", "http://h:1,http://h:2")
		out, err := execute(t, "config", "print", "-o", format, "--rack", "r1")
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(out, "hunter2") {
			t.Errorf("%s shows a password:\n%s", format, out)
		}
		for _, want := range []string{"root:***", "environment RAFTSMAN_ETCD_USER", "flag --rack", "environment ETCDCTL_ENDPOINTS"} {
			if !strings.Contains(out, want) {
				t.Errorf("%s has no %q:\n%s", format, want, out)
			}
		}
	}
}
