package servecmd

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/localcluster"
	"github.com/raftsman/raftsman/internal/testkit/clitest"
	"github.com/raftsman/raftsman/internal/testkit/freeport"
)

func loadDev(args ...string) (d *devFlags, opts localcluster.Options, warnings string, err error) {
	d, cmd, stderr := new(devFlags), new(cobra.Command), new(strings.Builder)
	d.bind(cmd)
	if err = cmd.ParseFlags(args); err == nil {
		opts, err = d.load(stderr)
	}
	return d, opts, stderr.String(), err
}

func TestDevLayersSettings(t *testing.T) {
	clitest.ClearEnv(t)
	file := filepath.Join(t.TempDir(), "dev.yaml")
	if err := os.WriteFile(file, []byte("nodes: 2\nrack: file\ndefault_partitions: 5\ndata-dir: real\nsecure: yes\nsession-ttl:\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("RAFTSMAN_RACK", "environment")
	t.Setenv("RAFTSMAN_DEFAULT_PARTITIONS", "6")
	d, opts, warnings, err := loadDev("--config", file, "--rack", "flag", "--segment-bytes", "1MiB")
	if c := opts.Config; err != nil || opts.Nodes != 2 || c.Rack != "flag" || c.DefaultPartitions != 6 || c.SegmentBytes != 1<<20 || !c.Security.Enabled {
		t.Errorf("got %+v, %v", opts, err)
	}
	if !strings.Contains(warnings, "environment RAFTSMAN_DEFAULT_PARTITIONS sets --default-partitions") || strings.Contains(warnings, "RAFTSMAN_RACK") {
		t.Errorf("want exactly the applied variable in %q", warnings)
	}
	if d.node.cfg.DataDir != "" || !strings.Contains(warnings, "line 4: data-dir is ignored") {
		t.Errorf("directory %q, warnings %q", d.node.cfg.DataDir, warnings)
	}
}

func TestDevInTheEnvironmentOfANode(t *testing.T) {
	clitest.ClearEnv(t)
	ignored := map[string]string{
		"DATA_DIR": "real", "CONFIG": "missing.yaml", "ETCD_ENDPOINTS": "real:2379", "AUDIT_LOG": "real.log", "SECURE": "true",
		"NODES": "a,b", "KAFKA_ADVERTISE": "real:9092", "KAFKA_GATEWAY_ADDR": ":9192", "RAFT_STORE": "boltdb", "CLUSTER": "real",
		"LOG_LEVEL": "loud", "SESSION_TTL": "1ms", "MAX_REPLICAS": "many", "DEFAULT_REPLICATION_FACTOR": "5", "DATA_DIRR": "x",
		"SCHEMA_REGISTRY_CA": "missing.pem",
	}
	t.Setenv("RAFTSMAN_SCHEMA_REGISTRY", "https://registry.invalid")
	for name, value := range ignored {
		t.Setenv("RAFTSMAN_"+name, value)
	}
	t.Setenv("RAFTSMAN_ELECTION_TIMEOUT", "5s") // valid only with the next one
	t.Setenv("RAFTSMAN_HEARTBEAT_TIMEOUT", "5s")
	d, opts, warnings, err := loadDev()
	if c := opts.Config; err != nil || d.node.cfg.DataDir != "" || c.Security.Enabled || c.SessionTTL != 10*time.Second ||
		c.ElectionTimeout != 5*time.Second || c.Groups.InitialRebalanceDelay >= 0 || !c.PprofEnabled {
		t.Errorf("got %+v, %v", opts, err)
	}
	for name := range ignored {
		if !strings.Contains(warnings, "environment RAFTSMAN_"+name) {
			t.Errorf("no warning of %s in:\n%s", name, warnings)
		}
	}
}

func TestDevAdvertise(t *testing.T) {
	clitest.ClearEnv(t)
	for text, want := range map[string]string{
		"kafka":      "[kafka:0 kafka:0] [kafka:0 kafka:0]",
		"::1":        "[[::1]:0 [::1]:0]",
		"a:7":        "[a:7 a:8] [a:0 a:0]",
		"a:7, b:3":   "[a:7 b:3] [a:0 b:0]",
		"a:7,a:7":    "its own address",
		"a,b,c":      "one for each node",
		"a:65535":    "up to 65535",
		"http://a:7": "without a scheme",
		"0.0.0.0":    "clients can't connect",
	} {
		_, opts, _, err := loadDev("--nodes=2", "--advertise", text)
		if got := fmt.Sprint(opts.KafkaAdvertise, opts.HTTPAdvertise, err); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}

func TestDevAdvertiseFile(t *testing.T) {
	clitest.ClearEnv(t)
	for _, c := range []struct{ flag, text, want string }{
		{"--nodes=2", "a:7,b:3\r\n", "[a:7 b:3] [a:0 b:0] <nil>"},
		{"--nodes=1", "http://a:7", "without a scheme"},
		{"--nodes=1", strings.Repeat("a", 6000), "at most 4096 bytes"},
		{"--advertise=a", "b", "either --advertise or --advertise-file"},
		{"--nodes=1", "\n", context.DeadlineExceeded.Error()},
	} {
		file := filepath.Join(t.TempDir(), "advertise")
		d, _, _, err := loadDev(c.flag, "--advertise-file", file)
		if err != nil {
			t.Fatal(err)
		}
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			writer := time.AfterFunc(time.Second, func() {
				if err := os.WriteFile(file, []byte(c.text), 0o600); err != nil {
					t.Error(err)
				}
			})
			defer writer.Stop()
			opts, err := d.advertiseFromFile(ctx, io.Discard)
			if got := fmt.Sprint(opts.KafkaAdvertise, opts.HTTPAdvertise, err); !strings.Contains(got, c.want) {
				t.Errorf("%q: got %s, want %s", c.text, got, c.want)
			}
		})
	}
}

func TestDevAdvertiseFileWrittenInParts(t *testing.T) {
	const pause = 2 * time.Second
	for ending, wantAfter := range map[string]time.Duration{"\n": pause, "": pause + advertiseFileRest} {
		file := filepath.Join(t.TempDir(), "advertise")
		synctest.Test(t, func(t *testing.T) {
			write := func(text string) {
				if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
					t.Error(err)
				}
			}
			write("host:90")
			time.AfterFunc(pause, func() { write("host:9092" + ending) })
			began := time.Now()
			line, err := awaitLine(t.Context(), file)
			if line != "host:9092" || err != nil {
				t.Errorf("ending %q: got %q, %v", ending, line, err)
			}
			if late := time.Since(began) - wantAfter; late < 0 || late > advertiseFilePoll {
				t.Errorf("ending %q: took %v, want %v", ending, time.Since(began), wantAfter)
			}
		})
	}
}

// startDev runs two nodes on free ports, and checks the file of addresses.
func startDev(t *testing.T, args ...string) (a devAddresses) {
	t.Helper()
	clitest.ClearEnv(t)
	file := filepath.Join(t.TempDir(), "new", "addresses.json")
	ready, out := io.Pipe()
	cmd := NewDev()
	cmd.SetOut(out)
	cmd.SilenceUsage = true
	cmd.SetArgs(slices.Concat(strings.Fields("--nodes 2 --kafka-port 0 --http-port 0 --etcd-port 0 -o json"),
		[]string{"--addresses-file", file}, args))
	ended := make(chan error, 1)
	go func() {
		defer out.Close()
		ended <- cmd.ExecuteContext(t.Context())
	}()
	t.Cleanup(func() {
		if err := <-ended; err != nil {
			t.Error(err)
		}
		for _, name := range []string{file, a.DataDir} {
			if _, err := os.Stat(name); err == nil {
				t.Errorf("%s is left", name)
			}
		}
	})
	line, lineErr := bufio.NewReader(ready).ReadBytes('\n')
	written, fileErr := os.ReadFile(file)
	if err := errors.Join(lineErr, fileErr, json.Unmarshal(line, &a)); err != nil || !slices.Equal(line, written) {
		t.Fatalf("printed %q, wrote %q: %v", line, written, err)
	}
	return a
}

func TestDevTakesLittleDisk(t *testing.T) {
	a := startDev(t, "--nodes", "3")
	var used int64
	err := filepath.Walk(a.DataDir, func(_ string, info os.FileInfo, err error) error {
		if errors.Is(err, os.ErrNotExist) { // the nodes are running
			return nil
		}
		if err == nil {
			used += info.Sys().(*syscall.Stat_t).Blocks * 512
		}
		return err
	})
	if err != nil || used == 0 || used > 50e6 {
		t.Errorf("the files take %d bytes: %v", used, err)
	}
}

func TestDevOnFreePorts(t *testing.T) {
	a := startDev(t, "--default-partitions", "3")
	client, err := kgo.NewClient(kgo.SeedBrokers(a.Kafka...))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	admin.SetTimeoutMillis(120_000)
	if created, err := admin.CreateTopic(t.Context(), -1, -1, nil, "orders"); err != nil || created.NumPartitions != 3 {
		t.Errorf("got %+v, %v", created, err)
	}
}

// TestDevBehindAPortMapping: the HTTP API works on every node although the nodes cannot reach the
// Kafka addresses that they advertise.
func TestDevBehindAPortMapping(t *testing.T) {
	outside, err := freeport.Addrs(2)
	if err != nil {
		t.Fatal(err)
	}
	a := startDev(t, "--advertise", strings.Join(outside, ","))
	if !slices.Equal(a.Kafka, outside) {
		t.Errorf("advertised %v, want %v", a.Kafka, outside)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	for _, url := range a.HTTP {
		for ; ; time.Sleep(10 * time.Millisecond) {
			response, err := http.Post(url+"/raftsman.v1.GroupService/ListGroups", "application/json", strings.NewReader("{}"))
			if err != nil {
				t.Fatal(err)
			}
			body, _ := io.ReadAll(response.Body)
			response.Body.Close()
			if response.StatusCode == http.StatusOK {
				break
			}
			if ctx.Err() != nil {
				t.Fatalf("%s: %s", response.Status, body)
			}
		}
	}
}
