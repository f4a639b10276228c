package nodehealth

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/base/watchdog"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/clustertime"
	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/raftnet"
	"github.com/raftsman/raftsman/internal/replica"
	"github.com/raftsman/raftsman/internal/replica/tiering"
	"github.com/raftsman/raftsman/internal/storage/diskspace"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/pkg/replication"
)

// Options configure a Monitor.
type Options struct {
	Self             int32
	FS               vfs.FS
	DataDir          string
	WALDir           string // empty if the write-ahead log is in DataDir
	Disks            *Disks
	SlowDiskRecovery time.Duration
	SessionTTL       time.Duration
	Registerer       prometheus.Registerer

	Store    *cluster.Store
	Clock    *clustertime.Clock
	Host     *replication.Host
	Peers    *peers.Directory
	Leaders  *peers.Leaders
	Replicas *replica.Manager
	Changes  *peers.Notifier
	Watchdog *watchdog.Watchdog
	Logger   *slog.Logger
	Board    *jobs.Board

	Tiering    *tiering.Service
	StoreMeter *tiering.Meter
	// ProbeStore is tierstore.Service.Access.
	ProbeStore func(doubt bool) health.StoreAccess
	// CompareStore is tierstore.Service.Compare.
	CompareStore func([]tiering.Problem, []health.StoreTrial) (own []health.StoreTrial, worse bool)

	// OnFull and onSlow are called when the disk becomes so, and when that ends.
	OnFull, OnSlow func(is bool)
	// Reclaim is called again and again while the disk is full.
	Reclaim func()
	// DataStalled reports whether the disk of DataDir hangs. It is called only with a WALDir.
	DataStalled func() bool
	// Readiness returns why the node does not serve, or nil.
	Readiness func() error
	// EtcdState describes the node's member of the embedded etcd. It is nil with an external etcd.
	EtcdState func() (ready, eligible bool, voters []string)
	// EtcdFaults returns the etcd members that the node does not use.
	EtcdFaults func() []health.EtcdFault
}

// kafkaServer is what must stop serving while the disk hangs, or the node has stepped aside.
type kafkaServer interface {
	Divert(elsewhere func(topic string, index int32) bool)
	Suspend()
	Resume() error
}

// Monitor measures a node's disk, links and replicas, and exchanges the results with its peers.
type Monitor struct {
	Options
	full      atomic.Bool
	inFlight  atomic.Int64
	reportNow chan struct{} // signals a change of space that the peers must know
	slow      slowDisk
	lags      lags
	condition condition
	contact   contact
	listing   listing
	stuck     atomic.Bool // the disk of the write-ahead log hangs
}

// New handles the peers' reports. It is called before the host starts.
func New(opts Options) (*Monitor, error) {
	m := &Monitor{Options: opts}
	m.reportNow = make(chan struct{}, 1)
	opts.Host.Net().Watch(func(ev raftnet.PeerEvent) {
		if ev.Up && (m.Disks.of(m.Self).Level > diskspace.Ample || m.listing.closed.Load()) {
			notify(m.reportNow)
		}
		m.followUnlisted(time.Now())
	})
	diskNotice.Handle(opts.Host.Net(), m.handleReport)
	return m, errors.Join(m.registerSpace(), m.registerSlowDisk(), m.registerTransactions())
}

// Run measures until ctx ends. While the disk hangs, server sends clients to the partitions'
// new leaders, and then stops answering.
func (m *Monitor) Run(ctx context.Context, server kafkaServer, ledElsewhere func(topic string, index int32) bool) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { m.watchSpace(ctx) })
	wg.Go(func() { m.watchSlowDisk(ctx) })
	m.watchDisk(ctx, server, ledElsewhere)
}

// Stalled says whether the disk of the write-ahead log hangs.
func (m *Monitor) Stalled() bool { return m.stuck.Load() }

// SlowDir is the directory whose disk is to blame if writes are slow or hang.
func (m *Monitor) SlowDir() string {
	if m.WALDir == "" || m.DataStalled() {
		return m.DataDir
	}
	return m.WALDir
}

// Full says whether the node takes no records for lack of space.
func (m *Monitor) Full() bool { return m.full.Load() }

// FreeBytes is the free space at the last check.
func (m *Monitor) FreeBytes() int64 { return m.Disks.Data.State().Free }

// Room is how many bytes are free above --min-free-disk, or 0 if that is unknown.
func (m *Monitor) Room() int64 {
	s := m.Disks.Data.State()
	if s == (diskspace.State{}) {
		return 0
	}
	return cluster.Round(max(s.Free-m.Disks.Data.Below[diskspace.Full], 1))
}

// SlowMS is what a write takes while the disk is much slower than those of others, and else 0.
func (m *Monitor) SlowMS() int64 { return m.slow.milliseconds() }

// LagOf is how far the worst replica on a node is behind its leader here.
func (m *Monitor) LagOf(node int32) (behind time.Duration, entries uint64) {
	lag := m.lags.of(node)
	return lag.behind, lag.entries
}

// WitnessesOf says who knows that a node runs which this one does not reach.
func (m *Monitor) WitnessesOf(node int32) Witnesses { return m.condition.witnesses(node) }
