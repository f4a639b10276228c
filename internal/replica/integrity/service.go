package integrity

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/replica"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/replica/tiering"
	"github.com/raftsman/raftsman/internal/storage/diskspace"
	"github.com/raftsman/raftsman/internal/storage/iosched"
	"github.com/raftsman/raftsman/internal/storage/seglog"
	"github.com/raftsman/raftsman/pkg/replication"
)

// Options configure a Service. Rates are bytes per second.
type Options struct {
	Self             int32
	CatchUpRate      int64 // of repairs; 0 or less: no limit
	ScrubRate        int64 // 0 or less: no scrubbing
	ScrubPause       time.Duration
	CompactionMemory int64 // for comparing compacted replicas
	Registerer       prometheus.Registerer

	Store     *cluster.Store
	Host      *replication.Host
	Peers     *peers.Directory
	Replicas  *replica.Manager
	Tiering   *tiering.Service
	Ledger    *diskspace.Ledger
	Scheduler *iosched.Scheduler
	Logger    *slog.Logger
	Board     *jobs.Board
	Now       func() time.Time
	// CheckLogs ends the node, and returns why, if it has lost a file that all replicas depend on.
	CheckLogs func() error
	// LostLog ends the node.
	LostLog func(error)
}

// Service finds and repairs corrupt segments, and compares replicas.
type Service struct {
	Options
	repairer  *repairer
	scrubber  *scrubber
	probes    probeLimit
	verifying sync.Mutex // held by a verification of the cluster
}

// New handles the peers' requests. It is called before the host starts.
func New(opts Options) (in *Service, err error) {
	in = &Service{Options: opts}
	if in.repairer, err = in.newRepairer(); err != nil {
		return nil, err
	}
	if in.scrubber, err = in.newScrubber(); err != nil {
		return nil, err
	}
	in.listen(in.Host.Net())
	return in, nil
}

// Run repairs, scrubs and frees a full disk until ctx ends.
func (in *Service) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { in.watchLogs(ctx) })
	wg.Go(func() { in.sweepSegments(ctx) })
	wg.Go(func() { in.repairer.run(ctx) })
	wg.Go(func() { in.repairer.announce(ctx) })
	wg.Go(func() { in.removeExpired(ctx) })
	in.scrubber.run(ctx)
}

// ReportCorrupt has a segment repaired, and says whether it was not known to be corrupt. closed
// is set if the replica can't be opened because of it.
func (in *Service) ReportCorrupt(id peers.PartitionID, replica uint64, segment int64, err *seglog.DamageError, closed *partition.CorruptError) bool {
	return in.repairer.add(id, replica, segment, err, closed)
}

// IsCorrupt says whether a replica on any node is known to have a corrupt segment.
func (in *Service) IsCorrupt(replica uint64) bool { return in.repairer.isCorrupt(replica) }

// CompactedAt returns the last compaction that another replica of a partition has carried out.
func (in *Service) CompactedAt(ctx context.Context, id peers.PartitionID, replica uint64) (int64, error) {
	node, known := in.Peers.NodeOf(replica)
	if !known || !in.Peers.Alive(node) {
		return 0, fmt.Errorf("the node of replica %d does not respond", replica)
	}
	reply, err := in.examineAt(ctx, node, verifyRequest{TopicID: id.TopicID, Partition: id.Index, Replica: replica, Compacted: true})
	return reply.Compacted, err
}
