package clustercmd

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/httpapi"
	"github.com/raftsman/raftsman/internal/testkit/clitest"
)

// TestDecommissionAsks a person, who may say no.
func TestDecommissionAsks(t *testing.T) {
	for answer, want := range map[string]int{"y\n": 0, "YES\n": 0, "\n": exitcode.Cancelled, "n\n": exitcode.Cancelled, "": exitcode.Cancelled} {
		cmd := newDecommission()
		var errs bytes.Buffer
		cmd.SetContext(t.Context())
		cmd.SetIn(strings.NewReader(answer))
		cmd.SetErr(&errs)
		err := cmdutil.Ask(cmd, decommissionQuestion(health.Node{Node: cluster.Node{Node: 2, Replicas: 37}, Bytes: 5 << 30}))
		if exitcode.Of(err) != want || !strings.Contains(errs.String(), "37 replicas, about 5.0 GiB off node 2") {
			t.Errorf("%q: %v, asked %q", answer, err, errs.String())
		}
	}
}

// TestDecommissionOfAForgottenNode: one that is gone and holds nothing is not listed any
// more, and a person is asked all the same.
func TestDecommissionOfAForgottenNode(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { http.ServeFile(w, r, "../testdata/api-nodes.json") }))
	defer node.Close()
	url := node.URL
	var to cmdutil.HTTPFlags
	cmd := &cobra.Command{}
	cmd.SetContext(t.Context())
	to.Bind(cmd)
	if err := cmd.Flags().Set("http", url); err != nil {
		t.Fatal(err)
	}
	for node, replicas := range map[string]int{"3": 2, "7": 0} {
		if n, err := findLeaving(&to, cmd, node); err != nil || fmt.Sprint(n.Node.Node) != node || n.Replicas != replicas {
			t.Errorf("node %s: %+v, %v", node, n, err)
		}
	}
}

// TestBarOnATerminal is drawn into one line; elsewhere there are no control
// characters.
func TestBarOnATerminal(t *testing.T) {
	var out bytes.Buffer
	width := 200
	p := &output.Progress{W: &out, Terminal: true, Width: func() int { return width }}
	showOperation(p, httpapi.Operation{Op: clitest.DecommissionStep(cluster.OpRunning, 1, "")})
	width = 21 // a line that wraps could not be drawn over
	showOperation(p, httpapi.Operation{Op: clitest.DecommissionStep(cluster.OpRunning, 1, "")})
	width = 200
	showOperation(p, httpapi.Operation{Op: clitest.DecommissionStep(cluster.OpDone, 4, "")})
	p.End()
	p.End()
	const want = "\r\x1b[Kdrain of node 2 [#######-----------------------] 25% running, 1 of 4, 30s left" +
		"\r\x1b[Kdrain of node 2 [###" +
		"\r\x1b[Kdrain of node 2 [##############################] 100% done, 4 of 4\n"
	if out.String() != want {
		t.Errorf("got %q", out.String())
	}
}
