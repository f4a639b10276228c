package rpc

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"connectrpc.com/connect"
	"github.com/twmb/franz-go/pkg/kadm"
	"google.golang.org/protobuf/types/known/timestamppb"

	v1 "github.com/raftsman/raftsman/api/raftsman/v1"
	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/base/units"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// resolve returns the offset of a position in each of the partitions, or in all if none is named.
// Unlike clientutil.Limits.Place, it returns an explicit offset as it is, without asking a leader.
func (g *Gateway) resolve(ctx context.Context, topic string, partitions []int32, at *v1.Position, level v1.Isolation) (map[int32]int64, error) {
	if err := checkIsolation(level); err != nil {
		return nil, err
	}
	info, err := g.topic(topic)
	if err != nil {
		return nil, err
	}
	if len(partitions) == 0 {
		for i := range info.Partitions {
			partitions = append(partitions, int32(i))
		}
	}
	if len(partitions) > maxRead {
		return nil, refuse(connect.CodeInvalidArgument, "%d partitions: name at most %d", len(partitions), maxRead)
	}
	wanted := make(map[int32]int64, len(partitions))
	for _, p := range partitions {
		if err := checkPartition(&info, p); err != nil {
			return nil, err
		}
		wanted[p] = -1
	}
	switch from := at.GetFrom().(type) {
	case nil:
		return wanted, g.fill(ctx, topic, wanted, v1.Edge_EDGE_START, level)
	case *v1.Position_Edge:
		return wanted, g.fill(ctx, topic, wanted, from.Edge, level)
	case *v1.Position_Offset:
		for p := range wanted {
			wanted[p] = from.Offset
		}
		return wanted, checkOffsets(wanted)
	case *v1.Position_Offsets:
		for p, offset := range from.Offsets.GetOffsets() {
			if _, ok := wanted[p]; !ok {
				return nil, refuse(connect.CodeInvalidArgument, "there is an offset for partition %d, which is not to be read", p)
			}
			wanted[p] = offset
		}
		if err := checkOffsets(from.Offsets.GetOffsets()); err != nil {
			return nil, err
		}
		return wanted, g.fill(ctx, topic, wanted, v1.Edge_EDGE_START, level)
	case *v1.Position_Time:
		if err := checkTime(from.Time); err != nil {
			return nil, err
		}
		if err := g.fillFrom(ctx, topic, wanted, g.after(from.Time.AsTime())); err != nil || !committedOnly(level) {
			return wanted, err
		}
		ends, err := g.ends(ctx, topic, wanted, level)
		for p, end := range ends {
			wanted[p] = min(wanted[p], end)
		}
		return wanted, err
	case *v1.Position_Group:
		return wanted, g.ofGroup(ctx, topic, wanted, from.Group, level)
	}
	return nil, refuse(connect.CodeInvalidArgument, "the position is invalid")
}

func checkTime(t *timestamppb.Timestamp) error {
	if err := cmp.Or(t.CheckValid(), units.CheckInstant(t.AsTime())); err != nil {
		return refuse(connect.CodeInvalidArgument, "the time is invalid: %v", err)
	}
	return nil
}

func checkOffsets(at map[int32]int64) error {
	for p, offset := range at {
		if offset < 0 {
			return refuse(connect.CodeInvalidArgument, "partition %d: offset %d is negative", p, offset)
		}
	}
	return nil
}

// ofGroup fills in what a group has committed.
func (g *Gateway) ofGroup(ctx context.Context, topic string, wanted map[int32]int64, group *v1.GroupPosition, level v1.Isolation) error {
	if group.GetGroup() == "" {
		return errNoGroup()
	}
	committed, err := settled(ctx, func() (kadm.OffsetResponses, error) {
		return g.admin.FetchOffsetsForTopics(ctx, group.Group, topic)
	})
	if err != nil {
		return fmt.Errorf("group %s: %w", group.Group, err)
	}
	for p := range wanted {
		if c, ok := committed.Lookup(topic, p); ok {
			if c.Err != nil {
				return fmt.Errorf("group %s, partition %d: %w", group.Group, p, c.Err)
			}
			wanted[p] = c.At
		}
	}
	return g.fill(ctx, topic, wanted, group.Otherwise, level)
}

// fill sets each negative offset in wanted to its partition's start or end.
func (g *Gateway) fill(ctx context.Context, topic string, wanted map[int32]int64, edge v1.Edge, level v1.Isolation) error {
	if !slices.ContainsFunc(slices.Collect(maps.Values(wanted)), func(offset int64) bool { return offset < 0 }) {
		return nil
	}
	switch edge {
	case v1.Edge_EDGE_UNSPECIFIED, v1.Edge_EDGE_START:
		return g.fillFrom(ctx, topic, wanted, g.admin.ListStartOffsets)
	case v1.Edge_EDGE_END:
		return g.fillFrom(ctx, topic, wanted, g.endsAt(level))
	}
	return refuse(connect.CodeInvalidArgument, "edge %d is not known", edge)
}

// lister asks for one kind of offsets.
type lister = func(ctx context.Context, topics ...string) (kadm.ListedOffsets, error)

func (g *Gateway) after(t time.Time) lister {
	return func(ctx context.Context, topics ...string) (kadm.ListedOffsets, error) {
		return g.admin.searches.ListOffsetsAfterMilli(ctx, t.UnixMilli(), topics...)
	}
}

// listed asks until the answer has all partitions that this node knows of: the metadata of
// the client, or of the node that it asks, may be from before the topic was made or grown.
func (g *Gateway) listed(ctx context.Context, topic string, list lister) (kadm.ListedOffsets, error) {
	for deadline := time.Now().Add(adminRetry); ; {
		listed, err := list(ctx, topic)
		info, known := g.backend.Topic(topic)
		_, complete := listed.Lookup(topic, int32(len(info.Partitions)-1))
		if err != nil || !known || complete || time.Now().After(deadline) {
			return listed, err
		}
		if pace.Sleep(ctx, readAgain) != nil {
			return listed, ctx.Err()
		}
	}
}

// fillFrom sets each negative offset in wanted to the one that list reports for its partition.
func (g *Gateway) fillFrom(ctx context.Context, topic string, wanted map[int32]int64, list lister) error {
	listed, err := g.listed(ctx, topic, list)
	if err != nil {
		return err
	}
	for p, offset := range wanted {
		o, ok := listed.Lookup(topic, p)
		switch {
		case offset >= 0:
			continue
		case !ok:
			return refuse(connect.CodeUnavailable, "topic %s, partition %d: no node reports its offsets now; retry", topic, p)
		case o.Err != nil:
			return fmt.Errorf("topic %s, partition %d: %w", topic, p, o.Err)
		}
		wanted[p] = o.Offset
	}
	return nil
}

// ends are where partitions end now.
func (g *Gateway) ends(ctx context.Context, topic string, of map[int32]int64, level v1.Isolation) (map[int32]int64, error) {
	ends := make(map[int32]int64, len(of))
	for p := range of {
		ends[p] = -1
	}
	return ends, g.fill(ctx, topic, ends, v1.Edge_EDGE_END, level)
}

// commit commits a group's offsets in a topic.
func (g *Gateway) commit(ctx context.Context, group, topic string, at map[int32]int64) error {
	// A stream commits long after it was authorized.
	if err := g.gate.Authorize(new(auth.CallerOf(ctx)), "commit", auth.Read, auth.Group(group)); err != nil {
		return err
	}
	offsets := make(kadm.Offsets)
	for p, offset := range at {
		offsets.AddOffset(topic, p, offset, -1)
	}
	_, err := settled(ctx, func() (kadm.OffsetResponses, error) {
		committed, err := g.admin.CommitOffsets(ctx, group, offsets)
		return committed, cmp.Or(err, committed.Error())
	})
	if err != nil {
		return fmt.Errorf("commit offsets of group %s: %w", group, err)
	}
	return nil
}

// ListOffsets implements the service.
func (h records) ListOffsets(ctx context.Context, req *connect.Request[v1.ListOffsetsRequest]) (*connect.Response[v1.ListOffsetsResponse], error) {
	topic, level := req.Msg.Topic, req.Msg.Isolation
	if err := checkIsolation(level); err != nil {
		return nil, err
	}
	info, err := h.g.topic(topic)
	if err != nil {
		return nil, err
	}
	starts, err := h.g.listed(ctx, topic, h.g.admin.ListStartOffsets)
	if err != nil {
		return nil, err
	}
	ends, err := h.g.listed(ctx, topic, h.g.endsAt(level))
	if err != nil {
		return nil, err
	}
	var after kadm.ListedOffsets
	if req.Msg.Time != nil {
		if err := checkTime(req.Msg.Time); err != nil {
			return nil, err
		}
		if after, err = h.g.listed(ctx, topic, h.g.after(req.Msg.Time.AsTime())); err != nil {
			return nil, err
		}
	}
	resp := &v1.ListOffsetsResponse{}
	for i := range info.Partitions {
		one := &v1.PartitionOffsets{Partition: int32(i), Start: -1, End: -1}
		start, ok1 := starts.Lookup(topic, int32(i))
		end, ok2 := ends.Lookup(topic, int32(i))
		switch {
		case !ok1 || !ok2:
			one.Error = "no node reports its offsets now"
		case start.Err != nil:
			one.Error = start.Err.Error()
		case end.Err != nil:
			one.Error = end.Err.Error()
		default:
			one.Start, one.End = start.Offset, end.Offset
			// Without a record that is young enough the end is listed.
			if at, ok := after.Lookup(topic, int32(i)); ok && at.Err == nil && at.Timestamp >= 0 && (!committedOnly(level) || at.Offset < end.Offset) {
				one.AtTime = &at.Offset
			} else if at.Err != nil {
				one.Error = at.Err.Error()
			}
		}
		resp.Partitions = append(resp.Partitions, one)
	}
	return connect.NewResponse(resp), nil
}
