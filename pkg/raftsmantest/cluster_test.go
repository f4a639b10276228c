package raftsmantest_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"runtime/pprof"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/raftsman/raftsman/pkg/node"
	"github.com/raftsman/raftsman/pkg/raftsmantest"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func bounded(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	return ctx
}

func produce(t *testing.T, client *kgo.Client, value string) {
	t.Helper()
	must(t, client.ProduceSync(bounded(t), &kgo.Record{Topic: "orders", Value: []byte(value)}).FirstErr())
}

func expectInGroup(t *testing.T, c *raftsmantest.Cluster, want ...string) {
	t.Helper()
	ctx, client := bounded(t), c.Client(t, kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"))
	var got []string
	for len(got) < len(want) && ctx.Err() == nil {
		client.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
	}
	if !slices.Equal(got, want) {
		t.Fatalf("read %.20q, want %.20q", got, want)
	}
}

func TestDiskUse(t *testing.T) {
	c := raftsmantest.Start(t)
	produce(t, c.Client(t), "a")
	expectInGroup(t, c, "a")
	var apparent, allocated int64
	must(t, filepath.Walk(c.Dir(), func(_ string, info fs.FileInfo, err error) error {
		if errors.Is(err, fs.ErrNotExist) { // renamed meanwhile
			return nil
		} else if err != nil {
			return err
		}
		apparent += info.Size()
		allocated += info.Sys().(*syscall.Stat_t).Blocks * 512
		return nil
	}))
	t.Logf("%d bytes apparent, %d allocated", apparent, allocated)
	if apparent == 0 || max(apparent, allocated) > 20e6 {
		t.Error("want up to 20 MB")
	}
}

func TestNothingIsLeft(t *testing.T) {
	t.Setenv("RAFTSMAN_SECURE", "true")
	var dir string
	// Goroutines inherit the label.
	pprof.Do(t.Context(), pprof.Labels("owner", "ended-cluster"), func(context.Context) {
		t.Run("cluster", func(t *testing.T) {
			c := raftsmantest.Start(t)
			if dir = c.Dir(); c.TLSConfig() != nil {
				t.Error("the environment has secured the cluster")
			}
			produce(t, c.Client(t), "a")
			c.StopNode(t, 1)
			c.StartNode(t, 1)
			expectInGroup(t, c, "a")
		})
	})
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("%s is left: %v", dir, err)
	}
	for ctx := bounded(t); ; time.Sleep(10 * time.Millisecond) {
		var stacks strings.Builder
		must(t, pprof.Lookup("goroutine").WriteTo(&stacks, 1))
		if !strings.Contains(stacks.String(), "ended-cluster") {
			return
		}
		if ctx.Err() != nil {
			t.Fatalf("goroutines are left:\n%s", &stacks)
		}
	}
}

func TestFaults(t *testing.T) {
	t.Parallel()
	c := raftsmantest.Start(t, raftsmantest.WithNodes(3), raftsmantest.WithTopic("orders", 1))
	client := c.Client(t)
	produce(t, client, "a")

	stopped := c.Leader(t, "orders", 0)
	c.StopNode(t, stopped)
	if _, err := net.Dial("tcp", c.Brokers()[stopped-1]); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("connect to the stopped node: %v", err)
	}
	produce(t, client, "b")
	c.StartNode(t, stopped)

	cut := c.Leader(t, "orders", 0)
	c.DisconnectNode(t, cut)
	if c.Leader(t, "orders", 0) == cut {
		t.Error("the disconnected node still leads")
	}
	produce(t, client, "c")
	c.ReconnectNode(t, cut)

	c.StopNode(t, cut%3+1) // the majority now needs the reconnected node
	produce(t, client, "d")
	expectInGroup(t, c, "a", "b", "c", "d")
}

func TestSecurity(t *testing.T) {
	t.Parallel()
	c := raftsmantest.Start(t, raftsmantest.WithNodes(3), raftsmantest.WithSecurity(), raftsmantest.WithTopic("orders", 1))
	user, password := c.Login()
	own, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(c.BootstrapServers(), ",")...), kgo.DialTLSConfig(c.TLSConfig()),
		kgo.SASL(plain.Auth{User: user, Pass: password}.AsMechanism()))
	must(t, err)
	defer own.Close()
	produce(t, own, "a")
	c.StopNode(t, 1)
	c.StartNode(t, 1)
	expectInGroup(t, c, "a")

	stranger := c.Client(t, kgo.SASL(scram.Auth{User: user, Pass: "wrong"}.AsSha512Mechanism()))
	if err := stranger.Ping(bounded(t)); !errors.Is(err, kerr.SaslAuthenticationFailed) {
		t.Errorf("with a wrong password: %v", err)
	}
	produce(t, c.Client(t, kgo.DialTLSConfig(c.TLSConfig())), "b")
	_, err = os.Stat(c.CAFile())
	must(t, err)
	request, err := http.NewRequestWithContext(bounded(t), http.MethodGet, c.URLs()[2]+"/metrics", nil)
	must(t, err)
	request.SetBasicAuth(c.Login())
	response, err := (&http.Transport{TLSClientConfig: c.TLSConfig(), DisableKeepAlives: true}).RoundTrip(request)
	must(t, err)
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		t.Errorf("/metrics: %s", response.Status)
	}
}

func TestSettings(t *testing.T) {
	t.Parallel()
	c := raftsmantest.Start(t, raftsmantest.WithTopic("prices", 4, "cleanup.policy=compact"),
		raftsmantest.WithConfig(func(cfg *node.Config) { cfg.MessageMaxBytes = 4 << 20 }))
	client, large := c.Client(t, kgo.ProducerBatchMaxBytes(4<<20)), make([]byte, 3<<20)
	rand.Read(large)
	produce(t, client, string(large))
	c.Leader(t, "prices", 3)
	described, err := kadm.NewClient(client).DescribeTopicConfigs(bounded(t), "prices")
	must(t, err)
	if !slices.ContainsFunc(described[0].Configs, func(c kadm.Config) bool { return c.MaybeValue() == "compact" }) {
		t.Error("the topic is not compacted")
	}
}

func TestTopicWithLargeRecords(t *testing.T) {
	t.Parallel()
	c := raftsmantest.Start(t, raftsmantest.WithTopic("orders", 1, "max.message.bytes=4194304"))
	produce(t, c.Client(t, kgo.ProducerBatchMaxBytes(4<<20), kgo.ProducerBatchCompression(kgo.NoCompression())), strings.Repeat("a", 3<<20))
}

// recorder is a test whose failure is expected.
type recorder struct {
	testing.TB
	output strings.Builder
	failed bool
}

func (r *recorder) Failed() bool                    { return r.failed }
func (r *recorder) Logf(format string, args ...any) { fmt.Fprintf(&r.output, format, args...) }
func (r *recorder) Fatalf(format string, args ...any) {
	r.failed = true
	r.Logf(format, args...)
	runtime.Goexit()
}

// outputOf runs f as a subtest, with its cleanups.
func outputOf(t *testing.T, f func(testing.TB)) string {
	var r recorder
	t.Run("recorded", func(t *testing.T) {
		r.TB = t
		done := make(chan struct{})
		go func() { defer close(done); f(&r) }()
		<-done
	})
	return r.output.String()
}

func TestMisuse(t *testing.T) {
	t.Parallel()
	fails := func(want string, f func(testing.TB)) {
		t.Helper()
		if got := outputOf(t, f); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	with := func(o raftsmantest.Option) func(testing.TB) { return func(t testing.TB) { raftsmantest.Start(t, o) } }
	fails("use 1 to 9 nodes", with(raftsmantest.WithNodes(0)))
	fails("number of partitions", with(raftsmantest.WithTopic("a", 0)))
	fails("NAME=VALUE", with(raftsmantest.WithTopic("a", 1, "compact")))
	fails("INVALID_CONFIG", with(raftsmantest.WithTopic("a", 1, "retention=1")))
	fails("leave DataDir unchanged", with(raftsmantest.WithConfig(func(c *node.Config) { c.DataDir += "x" })))
	fails("needs WithNodes(3)", with(raftsmantest.WithConfig(func(c *node.Config) { c.DefaultReplicationFactor = 3 })))
	fails("use 1 to 10000", with(raftsmantest.WithConfig(func(c *node.Config) { c.DefaultPartitions = -1 })))
	fails("msg=ready", func(t testing.TB) { raftsmantest.Start(t).StopNode(t, 2) }) // the log

	var c *raftsmantest.Cluster
	if got := outputOf(t, func(t testing.TB) { c = raftsmantest.Start(t) }); got != "" {
		t.Fatalf("a test that passed has printed %q", got)
	}
	fails("the cluster ended", func(t testing.TB) { c.StartNode(t, 1) })

	c = raftsmantest.Start(t, raftsmantest.WithNodes(2))
	fails("the ids are 1 to 2", func(t testing.TB) { c.StopNode(t, 0) })
	fails("already running", func(t testing.TB) { c.StartNode(t, 1) })
	fails("already connected", func(t testing.TB) { c.ReconnectNode(t, 1) })
	fails("knows this partition", func(t testing.TB) { c.Leader(t, "missing", 0) })
	c.StopNode(t, 1)
	c.DisconnectNode(t, 1)
	fails("already stopped", func(t testing.TB) { c.StopNode(t, 1) })
	fails("call ReconnectNode first", func(t testing.TB) { c.StartNode(t, 1) })
}
