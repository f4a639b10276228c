//go:build ageing

package ageing

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/signal"
	"runtime"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftsman/raftsman/pkg/node"
)

// specVariable holds a nodeSpec in JSON, and makes the test binary run that node instead of the tests.
const specVariable = "AGEING_NODE"

const walLimit = 16 << 20

type nodeSpec struct {
	ID                                  int32
	Dir, Store                          string
	Kafka, Gateway, HTTP, Peer, Control string // addresses
	Join                                node.Join
	Ahead                               time.Duration // of the node's clock
}

func TestMain(m *testing.M) {
	if spec := os.Getenv(specVariable); spec == "" {
		m.Run()
	} else if err := runNode(spec); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// runNode runs a node until SIGTERM. Once it is ready, its control port sets its clock and reports its usage.
func runNode(encoded string) error {
	runtime.MemProfileRate = profileRate
	began := time.Now()
	var spec nodeSpec
	if err := json.Unmarshal([]byte(encoded), &spec); err != nil {
		return err
	}
	var ahead atomic.Int64
	ahead.Store(int64(spec.Ahead))
	meter := &meter{dir: spec.Dir, registry: prometheus.NewRegistry()}
	control := http.NewServeMux()
	control.Handle("GET /usage", meter)
	control.HandleFunc("POST /clock", func(w http.ResponseWriter, r *http.Request) {
		var d int64
		if err := json.NewDecoder(r.Body).Decode(&d); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		ahead.Store(d)
	})
	ln, err := net.Listen("tcp", spec.Control)
	if err != nil {
		return err
	}
	defer ln.Close()
	cfg := node.Config{
		NodeID: spec.ID, DataDir: spec.Dir, HTTPAddr: spec.HTTP, PeerAddr: spec.Peer, KafkaGatewayAddr: spec.Gateway,
		Listeners:     []node.KafkaListener{{Name: node.DefaultListener, Addr: spec.Kafka}},
		TieredStorage: spec.Store,
		Security:      node.Security{Enabled: true, Audit: io.Discard},
		Logger:        slog.New(slog.NewTextHandler(os.Stderr, nil)), Registerer: meter.registry,
		Clock: func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) },

		// Small budgets fill early, and short intervals notice soon that the clock has advanced.
		MemoryLimit: 128 << 20, WAL: node.WAL{FileSize: walLimit / 8, SizeLimit: walLimit}, MinFreeDisk: -1, ShardsPerNode: 1,
		SessionTTL: 30 * time.Second, LeaderReturnDelay: -1, UpkeepInterval: 200 * time.Millisecond,
		Groups: node.Groups{TopicPartitions: 3, InitialRebalanceDelay: -1, OffsetsRetention: time.Hour, OffsetsRetentionCheck: 200 * time.Millisecond},
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	return node.Serve(ctx, cfg, spec.Join, func(n *node.Node, ctx context.Context) error {
		go func() {
			if n.WaitReady(ctx) == nil {
				meter.noteStart(time.Since(began))
				_ = http.Serve(ln, control) // ends when ln is closed
			}
		}()
		return n.Run(ctx)
	})
}
