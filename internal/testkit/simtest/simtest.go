package simtest

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"runtime"
	"slices"
	"strconv"
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/simnet"
)

// The interface of the overlay.
const (
	seedVariable = "SIMGO_SEED"
	exitRefused  = 77
)

type (
	testLister      interface{ Tests() []testing.InternalTest }
	networkReplacer interface {
		Simulate(func(context.Context, net.IP, string) (net.Conn, error), func(string, string) (net.Listener, error)) error
	}
)

const (
	driverVariable = "RAFTSMAN_DRIVER"
	// realTimeVariable also reaches the copies of this binary that a test starts after it has cleared raftsman's variables.
	realTimeVariable = "SIMTEST_REAL_TIME"
)

var active = Available() && os.Getenv(seedVariable) != ""

var network *simnet.Network

// Network returns the network behind package net, or nil unless the simulation is active.
func Network() *simnet.Network { return network }

// Available reports whether this binary was built with the overlay.
func Available() bool {
	_, ok := any(net.Dialer{}).(networkReplacer)
	return ok
}

// Active reports whether this process is a simulation.
func Active() bool { return active }

// RealTime makes the calling test start again in real time, over TCP. Call it first, and say why in a comment.
func RealTime() {
	if active {
		os.Exit(exitRefused)
	}
}

// Main runs the tests, and returns the exit code like m.Run. The tests named in direct stay in this process.
func Main(m *testing.M, direct ...string) int {
	if err := prepare(m, direct); err != nil {
		fmt.Fprintln(os.Stderr, "simtest:", err)
		os.Exit(2)
	}
	return m.Run()
}

func prepare(m *testing.M, direct []string) error {
	switch driver := os.Getenv(driverVariable); {
	case driver != "" && driver != "simulated" && driver != "tcp":
		return fmt.Errorf("%s=%s: use simulated or tcp", driverVariable, driver)
	case active:
		network = simnet.New(rand.Uint64())
		return any(net.Dialer{}).(networkReplacer).Simulate(network.DialFrom, network.Listen)
	case driver == "tcp" || os.Getenv(realTimeVariable) != "":
		return os.Setenv(realTimeVariable, "1")
	case driver == "simulated" && !Available():
		return fmt.Errorf("%s=simulated needs the overlay of internal/testkit/simgo: use `make test`, with a Go that it fits", driverVariable)
	case Available():
		tests := any(m).(testLister).Tests()
		for i := range tests {
			if !slices.Contains(direct, tests[i].Name) {
				tests[i].F = delegate
			}
		}
		// A simulation never waits, so more of them than cores would only slow other packages' tests.
		flag.Parse()
		parallel := flag.Lookup("test.parallel").Value.(flag.Getter)
		return parallel.Set(strconv.Itoa(min(parallel.Get().(int), runtime.GOMAXPROCS(0))))
	}
	return nil
}
