package main

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"runtime/debug"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"golang.org/x/sys/unix"
)

// startKfake starts this program anew as a server: its CPU is then not the client's.
func startKfake(ctx context.Context, _ *config, ps *processes) (*kafkaClient, error) {
	ports, err := freePorts(1)
	if err != nil {
		return nil, err
	}
	var machine unix.Sysinfo_t
	if err := unix.Sysinfo(&machine); err != nil {
		return nil, err
	}
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	if err := ps.spawn("node", "kfake", self, kfakeCommand, strconv.Itoa(ports[0])); err != nil {
		return nil, err
	}
	k, err := newKafkaClient([]string{fmt.Sprintf("127.0.0.1:%d", ports[0])}, 0, nil)
	if err != nil {
		return nil, err
	}
	err = ps.until(ctx, "kfake", time.Minute, func(ctx context.Context) error {
		_, err := k.adm.BrokerMetadata(ctx)
		return err
	})
	if err != nil {
		k.close()
		return nil, err
	}
	k.maxRetain = int64(machine.Totalram * uint64(machine.Unit) / 8) // kfake keeps everything in memory
	return k, nil
}

// kfakeCommand is the command by which this program is kfake.
const kfakeCommand = "serve-kfake"

// serveKfake serves until it is killed. It looks for what retention removes each second: it holds
// all in memory.
func serveKfake(port string) error {
	n, err := strconv.Atoi(port)
	if err != nil {
		return err
	}
	c, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.Ports(n),
		kfake.BrokerConfigs(map[string]string{"log.cleaner.backoff.ms": "1000"}))
	if err != nil {
		return err
	}
	slog.Info("kfake listens", "addr", net.JoinHostPort("127.0.0.1", port))
	defer c.Close()
	select {}
}

func kfakeVersion(context.Context, *config) (string, error) {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "", fmt.Errorf("this program does not know its modules: build it with `go build`")
	}
	for _, dep := range info.Deps {
		if dep.Path == "github.com/twmb/franz-go/pkg/kfake" {
			return dep.Version, nil
		}
	}
	return "", fmt.Errorf("this program was built without kfake")
}
