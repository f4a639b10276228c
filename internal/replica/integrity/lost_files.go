package integrity

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/raftnet/peercall"
	"github.com/raftsman/raftsman/internal/replica"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

const (
	logCheckInterval = 500 * time.Millisecond
	// The sweep looks up about sweepFiles segments in each sweepInterval, however many there are.
	sweepFiles, sweepInterval = 250, 5 * time.Second
	copiesTimeout             = 3 * time.Second
)

// watchLogs calls CheckLogs until that fails or ctx ends.
func (in *Service) watchLogs(ctx context.Context) {
	for pace.Sleep(ctx, logCheckInterval) == nil {
		if in.CheckLogs() != nil {
			return
		}
	}
}

// sweepSegments looks for lost segment files until ctx ends.
func (in *Service) sweepSegments(ctx context.Context) {
	for pace.Sleep(ctx, sweepInterval) == nil {
		spent := 0
		for _, o := range in.Replicas.Partitions() {
			_, checked := in.checkSegments(o)
			for spent += max(checked, 1); spent >= sweepFiles; spent -= sweepFiles {
				if pace.Sleep(ctx, sweepInterval) != nil {
					return
				}
			}
		}
	}
}

// checkSegments has a partition's lost files repaired. Its replica is out of sync until then.
func (in *Service) checkSegments(o *replica.LocalPartition) (whole bool, checked int) {
	if file := in.Host.LogFile(o.ReplicaID); file != "" { // bbolt bypasses the node's file system
		if _, err := vfs.OS.Stat(file); vfs.Missing(err) && !o.Partition.Closed() {
			in.LostLog(fmt.Errorf("%s %w", file, vfs.ErrLost))
			return false, 1
		}
	}
	lost, checked := o.Partition.Storage().CheckFiles()
	for _, f := range lost {
		if in.repairer.add(o.ID, o.ReplicaID, f.Segment, f.Err, nil) {
			in.Logger.Error("a segment file was deleted or truncated; repairing it from another replica", "do", "keep other programs out of the data directory",
				"topic", o.Topic, "partition", o.ID.Index, "replica", o.ReplicaID, "file", f.Err.File, "reason", f.Err.Reason)
		}
	}
	return len(lost) == 0, checked
}

var copiesCall = peercall.JSONCall[copiesRequest, copiesReply](peercall.KindCopies)

// copiesRequest asks a node to look up its files of the partitions that it shares with another node.
type copiesRequest struct {
	SharedWith int32 `json:"shared_with"`
}

type copiesReply struct {
	Lost int `json:"lost"` // partitions that lack a file
}

func (in *Service) handleCopies(_ int32, r copiesRequest) (copiesReply, error) {
	return in.checkCopies(r)
}

func (in *Service) checkCopies(r copiesRequest) (reply copiesReply, err error) {
	if err := in.CheckLogs(); err != nil {
		return reply, err
	}
	v, shares := in.Store.View(), func(other cluster.Replica) bool { return other.Node == r.SharedWith }
	for _, o := range in.Replicas.Partitions() {
		a := v.Assignments.Get(cluster.TopicPartition{Topic: o.Topic, Partition: o.ID.Index})
		if !slices.ContainsFunc(a.Replicas, shares) && !slices.ContainsFunc(a.Former, shares) {
			continue
		}
		if whole, _ := in.checkSegments(o); !whole {
			reply.Lost++
		}
	}
	return reply, nil
}

// MissingCopies has the other live nodes confirm that they still have the files of a node's partitions, and
// returns an obstacle for each that does not.
func (in *Service) MissingCopies(ctx context.Context, node int32) []health.Obstacle {
	ctx, cancel := context.WithTimeout(ctx, copiesTimeout)
	defer cancel()
	others := slices.DeleteFunc(append(in.Peers.Peers(), in.Self), func(id int32) bool {
		return id == node || id != in.Self && !in.Peers.Alive(id)
	})
	found := make([]health.Obstacle, len(others))
	var wg sync.WaitGroup
	for i, id := range others {
		wg.Go(func() {
			if reply, err := in.checkCopiesAt(ctx, id, copiesRequest{node}); err != nil {
				found[i].What = fmt.Sprintf("copies could be missing: node %d has not confirmed its files (%v)", id, err)
			} else if reply.Lost > 0 {
				found[i].What = fmt.Sprintf("copies would be missing: node %d has lost files of %d of the partitions", id, reply.Lost)
			}
		})
	}
	wg.Wait()
	return slices.DeleteFunc(found, func(o health.Obstacle) bool { return o.What == "" })
}

// checkCopiesAt runs checkCopies on a node, which may be this one.
func (in *Service) checkCopiesAt(ctx context.Context, node int32, r copiesRequest) (copiesReply, error) {
	if node == in.Self {
		return in.checkCopies(r)
	}
	return copiesCall.Do(ctx, in.Host.Net(), node, r)
}
