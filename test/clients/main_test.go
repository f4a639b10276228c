package clients

import (
	"flag"
	"fmt"
	"os"
	"testing"

	"github.com/raftsman/raftsman/test/clients/agent"
)

// agentEnv names the client that this program shall be instead of a test.
const agentEnv = "CLIENTS_AGENT"

var all = flag.Bool("all", false, "run every test with every client, instead of the short selection")

func TestMain(m *testing.M) {
	if name := os.Getenv(agentEnv); name != "" {
		if err := agent.Serve(agent.Clients[name], os.Stdin, os.Stdout); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		os.Exit(0)
	}
	var err error
	if classes, err = os.MkdirTemp("", "classes"); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	defer os.RemoveAll(classes)
	m.Run()
}

// onlyWithAll skips a test that is too slow for the short selection.
func onlyWithAll(t *testing.T) {
	t.Helper()
	if !*all {
		t.Skip("runs with -all: make test-clients-all")
	}
}
