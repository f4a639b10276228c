package admin

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/raftsman/raftsman/internal/base/watchdog"
	"github.com/raftsman/raftsman/internal/broker"
	"github.com/raftsman/raftsman/internal/broker/producerid"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/httpapi"
	"github.com/raftsman/raftsman/internal/httpapi/dashboard"
	"github.com/raftsman/raftsman/internal/replica"
	"github.com/raftsman/raftsman/internal/replica/nodehealth"
	"github.com/raftsman/raftsman/internal/replica/tiering"
	"github.com/raftsman/raftsman/internal/storage/identity"
	"github.com/raftsman/raftsman/pkg/replication"
)

// Service is the node as its operators see it, through HTTP.
type Service struct {
	Options
	watched     watched
	controllers controllers
}

// Options configure a Service.
type Options struct {
	Self                int32
	ID                  identity.Identity
	Cluster, DataDir    string
	MinFreeDisk         int64
	ReplicaRebuildDelay time.Duration
	OwnEtcd             bool       // the nodes run etcd themselves
	OtherClusters       func() any // of the same name on the network; may be nil

	Endpoints   func() []string // of etcd
	Store       *cluster.Store
	Host        *replication.Host
	Peers       *peers.Directory
	Replicas    *replica.Manager
	Tiering     *tiering.Service
	Monitor     *nodehealth.Monitor
	Broker      *broker.Broker
	ProducerIDs *producerid.Allocator
	Watchdog    *watchdog.Watchdog
	Logger      *slog.Logger
	Now         func() time.Time
}

// New does nothing yet.
func New(opts Options) *Service { return &Service{Options: opts} }

// ReachedSnapshot is Snapshot in which only the nodes that this one reaches count as alive.
func (o *Service) ReachedSnapshot() health.Snapshot { return o.snapshot(o.Peers.Alive) }

// Restorer fills partitions from a backup.
func (o *Service) Restorer() httpapi.Refiller { return restorer{o} }

// NoteView remembers who is the controller.
func (o *Service) NoteView(v *cluster.View) { o.controllers.note(v, o.Now()) }

// Controllers are the controllers that this node has seen.
func (o *Service) Controllers() []dashboard.Win { return o.controllers.seen() }

var _ httpapi.Operator = (*Service)(nil)

// View implements httpapi.Operator.
func (o *Service) View() *cluster.View { return o.Store.View() }

// Snapshot implements httpapi.Operator.
func (o *Service) Snapshot() health.Snapshot { return o.snapshot(o.Monitor.Serving) }

// snapshot is the cluster with the nodes that count as alive.
func (o *Service) snapshot(alive func(node int32) bool) health.Snapshot {
	v, b := o.Store.View(), o.Broker
	partitions := health.Partitions(v, func(topic, topicID string, index int32) health.Leader {
		l, ok := b.Leader(v, topic, peers.PartitionID{TopicID: topicID, Index: index})
		if !ok || !alive(l.Node) && len(l.InSync) > 0 {
			return health.Leader{}
		}
		return health.Leader{Node: l.Node, Term: l.Term, InSync: l.InSync}
	}, alive)
	met := o.Peers.All()
	s := health.Snapshot{View: v, Partitions: partitions, Nodes: health.Nodes(v, met, o.downSince, partitions)}
	if v.Source != cluster.SourceEtcd || v.Frozen != "" || !o.Store.Connected() {
		s.Refresh(append(met, o.Peers.Registration())...)
	}
	return s
}

// Health implements httpapi.Operator.
func (o *Service) Health(r *health.Reader) health.Report {
	return health.Assess(*o.input(o.Snapshot(), r))
}

// input adds this node's own observations to a snapshot.
func (o *Service) input(s health.Snapshot, r *health.Reader) *health.Input {
	minInSync := map[string]int{}
	return &health.Input{
		Cluster: o.Cluster, Self: o.Self, Now: o.Now(), Base: o.Store.Keys().Base(), Endpoints: o.Endpoints(),
		EtcdAway: o.watched.etcd(o.Store.Connected(), o.Now()), RebuildDelay: o.ReplicaRebuildDelay, DeniesGroups: o.Store.View().Policy().DeniesGroups(),
		Disk: health.Disk{
			Dir: o.DataDir, Stuck: !o.Host.Healthy(), Full: o.Monitor.Full(), Free: o.Monitor.FreeBytes(),
			MinFree: o.MinFreeDisk, Slowest: o.watched.slowest(), SlowDir: o.Monitor.SlowDir(),
		},
		Snapshot: s, Reader: r, Conditions: o.Monitor.Conditions(),
		MinInSync: func(topic string) int {
			if _, known := minInSync[topic]; !known {
				minInSync[topic] = o.Replicas.Settings(s.View, topic).MinInSync
			}
			return minInSync[topic]
		},
	}
}

// CreateOp implements httpapi.Operator.
func (o *Service) CreateOp(ctx context.Context, id string, op cluster.Op) error {
	return o.Store.CreateOp(ctx, id, op)
}

// CancelOp implements httpapi.Operator.
func (o *Service) CancelOp(ctx context.Context, id string) error {
	return o.change(ctx, o.Store.CancelOp(ctx, id), func(v *cluster.View) bool {
		op, ok := v.Ops[id]
		return !ok || op.Cancel || op.State.Final()
	})
}

// SetRebalance implements httpapi.Operator.
func (o *Service) SetRebalance(ctx context.Context, paused bool) error {
	return o.change(ctx, o.Store.SetRebalance(ctx, paused), func(v *cluster.View) bool { return v.Rebalance.Paused == paused })
}

// change waits for what was written, unless that failed. That it is not seen in
// time is no error: it is in etcd.
func (o *Service) change(ctx context.Context, err error, seen func(*cluster.View) bool) error {
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, cluster.CatchUpWait)
	defer cancel()
	_, _ = o.Store.WaitFor(ctx, seen)
	return nil
}

// watched is what only somebody who looks all the time can tell. The zero value
// is ready.
type watched struct {
	mu       sync.Mutex
	away     map[int32]time.Time // since when nodes don't answer
	etcdAway time.Time           // zero: etcd answers
	syncs    []*dto.Histogram    // of the write-ahead log, the oldest first
}

const (
	watchEvery = time.Second
	syncsEvery = 10 // looks
	syncsKept  = 7  // samples: of a minute
)

// WatchHealth looks until ctx ends.
func (o *Service) WatchHealth(ctx context.Context) {
	tick := time.NewTicker(watchEvery)
	defer tick.Stop()
	for i := 0; ; i++ {
		o.Watchdog.Beat("health", watchdog.Timeout)
		o.watched.etcd(o.Store.Connected(), o.Now())
		for _, peer := range o.Peers.Peers() {
			o.downSince(peer)
		}
		if i%syncsEvery == 0 {
			o.watched.sample(o.Host.Fsyncs())
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// downSince is since when a node does not answer, as far as this one has seen;
// nil: it does.
func (o *Service) downSince(node int32) *time.Time {
	return o.watched.node(node, o.Monitor.Serving(node), o.Now())
}

func (w *watched) node(id int32, alive bool, now time.Time) *time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	if alive {
		delete(w.away, id)
		return nil
	}
	if w.away == nil {
		w.away = make(map[int32]time.Time)
	}
	since, known := w.away[id]
	if !known {
		since = now.UTC().Truncate(time.Second)
		w.away[id] = since
	}
	return &since
}

func (w *watched) etcd(connected bool, now time.Time) *time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case connected:
		w.etcdAway = time.Time{}
		return nil
	case w.etcdAway.IsZero():
		w.etcdAway = now.UTC().Truncate(time.Second)
	}
	since := w.etcdAway
	return &since
}

// sample keeps how long syncs have taken so far.
func (w *watched) sample(fsyncs prometheus.Metric) {
	var now dto.Metric
	if fsyncs == nil || fsyncs.Write(&now) != nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.syncs = append(w.syncs, now.GetHistogram())
	w.syncs = w.syncs[max(0, len(w.syncs)-syncsKept):]
}

// fewSyncs say nothing about a disk.
const fewSyncs = 20

// slowest returns what one sync in a hundred took at least, of those of the last
// minute; 0: not known.
func (w *watched) slowest() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.syncs) < 2 {
		return 0
	}
	first, last := w.syncs[0], w.syncs[len(w.syncs)-1]
	count := last.GetSampleCount() - first.GetSampleCount()
	if count < fewSyncs || len(first.GetBucket()) != len(last.GetBucket()) {
		return 0
	}
	at := 0.0 // the upper bound of the bucket before
	for i, b := range last.GetBucket() {
		if upTo := b.GetCumulativeCount() - first.GetBucket()[i].GetCumulativeCount(); upTo*100 > count*99 {
			break
		}
		at = b.GetUpperBound()
	}
	return time.Duration(at * float64(time.Second))
}

// Overview is the cluster as this node sees it.
func (o *Service) Overview() dashboard.Look {
	s := o.Snapshot()
	assess := func(r *health.Reader) health.Report { return health.Assess(*o.input(s, r)) }
	return dashboard.Look{
		Name: o.Cluster, ID: o.ID.ClusterID, Etcd: o.Endpoints(), EtcdThere: o.Store.Connected(), Winner: o.Broker.ControllerID(),
		Health: assess(nil), HealthFor: assess, Conditions: o.Monitor.Conditions(), Snapshot: s,
	}
}
