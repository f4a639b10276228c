package freeport

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"
)

func TestAddrsAreFreeAndGivenOnce(t *testing.T) {
	seen := make(map[string]bool)
	for range 20 {
		addrs, err := Addrs(10)
		if err != nil {
			t.Fatal(err)
		}
		for _, addr := range addrs {
			if seen[addr] {
				t.Errorf("%s was given twice", addr)
			}
			seen[addr] = true
			ln, err := net.Listen("tcp", addr)
			if err != nil {
				t.Fatal(err)
			}
			defer ln.Close()
		}
	}
}

// otherEnv is set in the other process of TestAddrsAreGivenToOneProcess.
const otherEnv = "RAFTSMAN_TEST_OTHER"

func TestAddrsAreGivenToOneProcess(t *testing.T) {
	const n = 1000
	addrs, err := Addrs(n)
	if err != nil {
		t.Fatal(err)
	}
	if os.Getenv(otherEnv) != "" {
		fmt.Println(strings.Join(addrs, "\n"))
		return
	}
	cmd := exec.Command(os.Args[0], "-test.run", "^"+t.Name()+"$", "-test.count=1")
	cmd.Env = append(os.Environ(), otherEnv+"=1")
	others, err := cmd.Output()
	if err != nil || strings.Count(string(others), "127.0.0.1:") != n {
		t.Fatalf("%v:\n%s", err, others)
	}
	for _, addr := range addrs {
		if strings.Contains(string(others), addr+"\n") {
			t.Errorf("%s was given to two processes", addr)
		}
	}
}
