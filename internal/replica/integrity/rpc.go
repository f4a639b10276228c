package integrity

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/raftnet/peercall"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/replica/partition/remote"
	"github.com/raftsman/raftsman/internal/storage/seglog"
)

// Messages about what replicas store. See docs/operations/recovery.md.

const (
	// digestBytes and digestBatches bound one digest, and detailBatches a list.
	digestBytes   = 4 << 20
	digestBatches = 4096
	detailBatches = 4 * digestBatches
	segmentPart   = 1 << 20 // bytes of a segment in one message
	repairTimeout = 10 * time.Minute
)

var (
	verifyCall    = peercall.JSONCall[verifyRequest, verifyReply](peercall.KindVerify)
	segmentCall   = peercall.NewCall(peercall.KindSegment, peercall.JSON[segmentRequest](), peercall.Bytes())
	repairCall    = peercall.JSONCall[segmentRequest, repairReply](peercall.KindRepair)
	corruptNotice = peercall.JSONNotice[[]uint64](peercall.KindCorrupt) // replica ids
)

// verifyRequest asks a replica's node about it.
type verifyRequest struct {
	TopicID   string `json:"topic_id"`
	Partition int32  `json:"partition"`
	Replica   uint64 `json:"replica"`
	// Digest or Prove (a segment's base offset) may be set.
	Digest *seglog.DigestRequest `json:"digest,omitempty"`
	Prove  *int64                `json:"prove,omitempty"`
	// So may one of these, for what was compacted.
	Layout bool                  `json:"layout,omitempty"`
	Values *seglog.ValuesRequest `json:"values,omitempty"`
	// Compacted asks for the last compaction that the replica has carried out durably.
	Compacted bool `json:"compacted,omitempty"`
	// Tiers asks for the state of tiered storage, which only a confirmed leader returns.
	Tiers bool `json:"tiers,omitempty"`
}

// verifyReply is about one replica.
type verifyReply struct {
	Applied       uint64         `json:"applied,omitempty"` // raft index
	Start         int64          `json:"start"`             // the local start
	HighWatermark int64          `json:"high_watermark,omitempty"`
	Digest        *seglog.Digest `json:"digest,omitempty"`
	Damage        string         `json:"damage,omitempty"` // of the segment that was to be proved

	Layout    *partition.Layout `json:"layout,omitempty"`
	Values    *seglog.Values    `json:"values,omitempty"`
	Compacted int64             `json:"compacted,omitempty"`

	Life     int64          `json:"life,omitempty"`      // see partition.Storage.Life
	LogStart *int64         `json:"log_start,omitempty"` // only of a tiered partition
	Tiers    *remote.State  `json:"tiers,omitempty"`
	Epochs   []remote.Epoch `json:"epochs,omitempty"` // with Tiers
}

func (r verifyReply) logStart() int64 { return *cmp.Or(r.LogStart, &r.Start) }

// segmentRequest asks for part of a segment, or to have it mended.
type segmentRequest struct {
	TopicID   string `json:"topic_id"`
	Partition int32  `json:"partition"`
	Replica   uint64 `json:"replica"`
	Segment   int64  `json:"segment"` // base offset
	// Generation of the segment, for a replica that is not open there.
	Generation int64 `json:"generation,omitempty"`
	Pos        int64 `json:"pos,omitempty"`
	Bytes      int   `json:"bytes,omitempty"`
	// Last is the segment's last offset, if whoever asks wants to know that it is
	// below the log start: the answer is empty then.
	Last *int64 `json:"last,omitempty"`
}

// errLetGo says that a segment lies below another replica's log start.
var errLetGo = errors.New("the segment lies below the log start there")

type repairReply struct {
	Mended bool `json:"mended"` // false: it was whole
}

// listen handles the peers' messages. It is called before the network starts.
func (in *Service) listen(net peercall.Receiver) {
	verifyCall.Handle(net, in.handleVerify)
	segmentCall.Handle(net, in.handleSegment)
	repairCall.Handle(net, in.handleRepair)
	corruptNotice.Handle(net, in.repairer.handleCorrupt)
	probeCall.Handle(net, in.handleProbe)
	uploadCall.Handle(net, in.handleUpload)
	copiesCall.Handle(net, in.handleCopies)
}

func (in *Service) handleVerify(_ int32, r verifyRequest) (verifyReply, error) {
	return in.examine(r)
}

func (in *Service) handleSegment(_ int32, r segmentRequest) ([]byte, error) {
	return in.readSegment(r)
}

// handleRepair repairs a segment of this node, within repairTimeout.
func (in *Service) handleRepair(_ int32, r segmentRequest) (repairReply, error) {
	ctx, cancel := context.WithTimeout(context.Background(), repairTimeout)
	defer cancel()
	return in.repairSegment(ctx, r)
}

// replica returns an open replica by its id.
func (in *Service) replica(topicID string, index int32, replica uint64) (*partition.Partition, error) {
	p, ok := in.Replicas.Get(peers.PartitionID{TopicID: topicID, Index: index})
	if !ok || p.Group().Replica() != replica {
		return nil, fmt.Errorf("replica %d is not open at node %d", replica, in.Self)
	}
	return p, nil
}

// examine answers a question about a replica of this node.
func (in *Service) examine(r verifyRequest) (reply verifyReply, err error) {
	p, err := in.replica(r.TopicID, r.Partition, r.Replica)
	if err != nil {
		return reply, err
	}
	switch {
	case r.Digest != nil:
		q := *r.Digest
		bound := digestBatches
		if q.Each {
			bound = detailBatches
		}
		if q.MaxBytes <= 0 || q.MaxBytes > 4*digestBytes {
			q.MaxBytes = digestBytes
		}
		if q.MaxBatches <= 0 || q.MaxBatches > bound {
			q.MaxBatches = bound
		}
		var d seglog.Digest
		if d, reply.Start, err = p.Storage().Digest(q); err == nil {
			reply.Digest = &d
		}
	case r.Layout:
		var l partition.Layout
		if l, err = p.Storage().Layout(); err == nil {
			reply.Layout = &l
		}
	case r.Values != nil:
		ctx, cancel := context.WithTimeout(context.Background(), valuesTimeout)
		defer cancel()
		var v seglog.Values
		if v, err = p.Storage().Values(ctx, *r.Values, in.CompactionMemory); err == nil {
			reply.Values = &v
		}
	case r.Compacted:
		reply.Compacted, err = p.Compactor().Compacted()
	case r.Tiers:
		reply.Tiers, reply.Epochs = confirmedTiers(p)
	case r.Prove != nil:
		reply.Damage, err = p.Storage().Verify(*r.Prove)
	default: // a verification begins here
		if err := in.CheckLogs(); err != nil {
			return reply, err
		}
		p.Storage().CheckFiles() // so that the digests do not read deleted files
		var at partition.Progress
		if at, err = p.Storage().Progress(); err == nil {
			reply = verifyReply{Applied: at.Applied, Start: at.Start, HighWatermark: at.HighWatermark}
		}
	}
	if reply.Life = p.Storage().Life(); p.Tier().Tiered() {
		reply.LogStart = new(p.Tier().State().Start)
	}
	return reply, err
}

// readSegment reads part of a segment of this node's, from its file if the
// replica is not open: who asks knows what it must be.
func (in *Service) readSegment(r segmentRequest) ([]byte, error) {
	if r.Bytes <= 0 || r.Bytes > segmentPart || r.Pos < 0 || r.Segment < 0 {
		return nil, fmt.Errorf("segment: %d bytes at %d of segment %d are out of bounds", r.Bytes, r.Pos, r.Segment)
	}
	buf := make([]byte, r.Bytes)
	var got int
	p, err := in.replica(r.TopicID, r.Partition, r.Replica)
	if err == nil {
		later := p.Storage().Life() - seglog.LifeOf(r.Generation)
		if at, err := p.Storage().Progress(); err == nil && r.Last != nil && (later > 0 || later == 0 && at.Start > *r.Last) {
			return nil, nil
		}
		got, err = p.Storage().ReadSegment(r.Segment, buf, r.Pos)
	} else {
		got, err = in.Replicas.ReadClosed(peers.PartitionID{TopicID: r.TopicID, Index: r.Partition}, r.Replica, r.Segment, r.Generation, r.Pos, buf)
	}
	if got == len(buf) {
		return buf, nil
	}
	return nil, fmt.Errorf("segment %d of replica %d: %d of %d bytes at %d: %w", r.Segment, r.Replica, got, len(buf), r.Pos, err)
}

// examineAt runs examine on a node, which may be this one.
func (in *Service) examineAt(ctx context.Context, node int32, r verifyRequest) (verifyReply, error) {
	if node == in.Self {
		return in.examine(r)
	}
	return verifyCall.Do(ctx, in.Host.Net(), node, r)
}

// fetchSegment reads a segment of another node's replica.
func (in *Service) fetchSegment(ctx context.Context, node int32, r segmentRequest) seglog.Fetch {
	return func(base int64, p []byte, off int64) (done int, err error) {
		for done < len(p) {
			q := r
			q.Segment, q.Pos, q.Bytes = base, off+int64(done), min(len(p)-done, segmentPart)
			if err := in.Scheduler.Bulk(ctx, in.repairer.pace, int64(q.Bytes)); err != nil {
				return done, err
			}
			got, err := segmentCall.Do(ctx, in.Host.Net(), node, q)
			if err != nil {
				return done, err
			}
			if len(got) == 0 {
				return done, errLetGo
			}
			if len(got) != q.Bytes {
				return done, errors.New("segment: the answer has the wrong length")
			}
			done += copy(p[done:], got)
		}
		return done, nil
	}
}
