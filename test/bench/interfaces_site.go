package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/raftsman/raftsman/internal/testkit/child"
)

// A site is a cluster of one build with a gateway, and that build's command line.
type site struct {
	*deployment
	program string
	web     string // a node's HTTP address
	gateway string // the gateway's Kafka address; "" until a way needs it
	report  func(row string, figure float64, detail any)
}

func startSite(ctx context.Context, cfg *config, program string) (*site, error) {
	build := otherBuild(baseSystem, func(*config) string { return program })
	d, err := deploy(ctx, cfg, &build, &workload{})
	if err != nil {
		return nil, err
	}
	web := strings.TrimSuffix(strings.TrimPrefix(d.ps.nodes()[0].metrics, "http://"), "/metrics")
	return &site{deployment: d, program: program, web: web}, nil
}

func (s *site) startGateway(ctx context.Context) error {
	if s.gateway != "" {
		return nil
	}
	ports, err := freePorts(2)
	if err != nil {
		return err
	}
	s.gateway = fmt.Sprintf("127.0.0.1:%d", ports[0])
	web := fmt.Sprintf("127.0.0.1:%d", ports[1])
	if err := s.ps.spawn("gateway", "gateway", s.program, "gateway", "--nodes", s.client.addrs[0], "--http-nodes", s.web,
		"--addr", s.gateway, "--http-addr", web); err != nil {
		return err
	}
	return s.ps.until(ctx, "the gateway", time.Minute, func(ctx context.Context) error { return answers(ctx, "http://"+web+"/readyz") })
}

// command returns a program that knows the cluster, and no profile of the user's.
func (s *site) command(ctx context.Context, args ...string) *exec.Cmd {
	if args[0] == "raftsman" {
		args = append([]string{s.program}, args[1:]...)
	}
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Env = child.Environ("RAFTSMAN_BROKERS="+s.client.addrs[0], "RAFTSMAN_HTTP="+s.web, "HOME="+s.ps.dir, "XDG_CONFIG_HOME="+s.ps.dir)
	return cmd
}

// runClient runs a program to its end. Its error has what the program said.
func runClient(cmd *exec.Cmd, stdin io.Reader, stdout io.Writer) error {
	var said bytes.Buffer
	cmd.Stdin = stdin
	cmd.Stdout = stdout
	cmd.Stderr = &said
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("%s: %w: %.2000s", cmd, err, &said)
	}
	return nil
}

// cpuTime is what an interface has cost.
type cpuTime struct{ client, servers time.Duration }

func (c cpuTime) total() time.Duration { return c.client + c.servers }

func (c cpuTime) String() string {
	return fmt.Sprintf("client %.2f s, servers %.2f s", c.client.Seconds(), c.servers.Seconds())
}

// serverCPU is what the nodes and the gateway have used so far.
func (s *site) serverCPU() (sum time.Duration, _ error) {
	for _, p := range s.ps.all {
		if p.role == "etcd" {
			continue
		}
		used, err := cpuOf(p.PID())
		if err != nil {
			return 0, fmt.Errorf("%s: %w", p.Name, err)
		}
		sum += used
	}
	return sum, nil
}

func ownCPU() (time.Duration, error) { return cpuOf(os.Getpid()) }

// cpuOf reads the clock of clock_getcpuclockid(3), which is finer than the ticks in /proc.
func cpuOf(pid int) (time.Duration, error) {
	const schedulerClock = 2
	var used unix.Timespec
	err := unix.ClockGettime(int32(^pid<<3|schedulerClock), &used)
	return time.Duration(used.Nano()), err
}
