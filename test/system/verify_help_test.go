//go:build system

package system

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/child"
	"github.com/raftsman/raftsman/internal/testkit/harness"
)

// verified is the JSON of cluster verify.
type verified struct {
	Partitions, Replicas int
	Batches              int64
	Complete             bool
	Differences          []struct {
		Topic     string
		Partition int
		Kind      string
		Offset    int64
		Repaired  bool
		Copies    []struct {
			Node   int
			State  string
			File   string
			Pos    int
			Repair string
		}
	}
	Incomplete []struct {
		Node   int
		Reason string
	}
}

// verify runs cluster verify at a node.
func (c *cluster) verify(id int, args ...string) (v verified, code int, stderr string) {
	c.t.Helper()
	cmd := exec.Command(harness.Binary(c.t, "raftsman"), append([]string{"cluster", "verify", "--http", c.HTTP[id-1], "-o", "json"}, args...)...)
	cmd.Env = child.Environ()
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	err := cmd.Run()
	if out.Len() > 0 {
		if err := json.Unmarshal(out.Bytes(), &v); err != nil {
			c.t.Fatalf("cluster verify: %v in\n%s", err, out.String())
		}
	}
	if err != nil && cmd.ProcessState == nil {
		c.t.Fatal(err)
	}
	return v, cmd.ProcessState.ExitCode(), errs.String()
}

// xor flips bits of one byte in place, as a disk would: no other byte is written.
func xor(t *testing.T, name string, at int64, bits byte) {
	t.Helper()
	f, err := os.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	var b [1]byte
	if _, err := f.ReadAt(b[:], at); err != nil {
		t.Fatal(err)
	}
	b[0] ^= bits
	if _, err := f.WriteAt(b[:], at); err != nil {
		t.Fatal(err)
	}
}
