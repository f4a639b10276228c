package rpc

import (
	"context"
	"encoding/binary"
	"io"
	"math"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	v1 "github.com/raftsman/raftsman/api/raftsman/v1"
	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/security/auth"

	"github.com/twmb/franz-go/pkg/kerr"
)

func stampOf(ms int64) *timestamppb.Timestamp { return timestamppb.New(time.UnixMilli(ms)) }

// A producer's numbers follow each other, those of a refused batch are used again,
// and an id is given up when nobody knows what was written with it.
func TestProducersKeepCount(t *testing.T) {
	ids := int64(0)
	g := &Gateway{producers: newProducers(func(context.Context) (*v1.Producer, error) {
		ids++
		return &v1.Producer{Id: ids}, nil
	})}
	info := &backend.TopicInfo{Name: "t", ID: [16]byte{1}}
	send := func(records int, err error, doubtful bool) *v1.Producer {
		b := &batch{index: 3, records: make([]*v1.Record, records)}
		done := g.stampAll(t.Context(), info, nil, []*batch{b})
		b.err, b.doubtful = err, doubtful
		done()
		return b.stamp
	}
	for _, step := range []struct {
		records  int
		err      error
		doubtful bool
		id       int64
		sequence int32
	}{
		{2, nil, false, 1, 0},
		{5, nil, false, 1, 2},
		{4, kerr.MessageTooLarge, false, 1, 7}, // not written
		{1, nil, false, 1, 7},
		{1, kerr.NotLeaderForPartition, true, 1, 8},
		{3, nil, false, 2, 0},
		{3, kerr.OutOfOrderSequenceNumber, false, 2, 3},
		{1, nil, false, 3, 0},
		{1, context.DeadlineExceeded, false, 3, 1}, // no leader came up
		{1, nil, false, 3, 1},
	} {
		if got := send(step.records, step.err, step.doubtful); got.Id != step.id || got.Sequence != step.sequence {
			t.Fatalf("%+v was sent with %v", step, got)
		}
	}
	// Two at once have one each.
	first, err := g.producers.borrow(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	second, err := g.producers.borrow(t.Context())
	if err != nil || first.id == second.id {
		t.Errorf("both have producer id %d, %v", first.id, err)
	}
	first.next[place{}] = math.MaxInt32 - 1
	if a, b := first.stamp(place{}, 3).Sequence, first.stamp(place{}, 1).Sequence; a != math.MaxInt32-1 || b != 1 {
		t.Errorf("numbers go from %d to %d", a, b)
	}
}

// dying leads partition 0 of topic t, and is lost with the batches that it takes.
type dying struct {
	lonely
	taken *int
	stays bool // it leads afterwards too
}

func (d dying) Topic(string) (backend.TopicInfo, bool) {
	leader := int32(1)
	if *d.taken > 0 && !d.stays {
		leader = -1
	}
	return backend.TopicInfo{Name: "t", ID: aTopic.ID, Partitions: []backend.PartitionInfo{{Leader: leader}}}, true
}

func (d dying) Connect(auth.Caller) net.Conn {
	near, far := net.Pipe()
	go func() {
		defer far.Close()
		size := make([]byte, 4)
		if _, err := io.ReadFull(far, size); err == nil {
			*d.taken++
			_, _ = io.CopyN(io.Discard, far, int64(binary.BigEndian.Uint32(size)))
		}
	}()
	return near
}

// A batch that may have been written stays so, whatever becomes of later attempts: its
// numbers would be given to other records, which would pass for it. Without a number it
// is sent once.
func TestDoubtRemains(t *testing.T) {
	for name, c := range map[string]struct {
		stays bool
		stamp *v1.Producer
	}{"nobody leads in the end": {false, &v1.Producer{}}, "without a producer id": {true, nil}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), produceTimeout)
				defer cancel()
				node := dying{taken: new(int), stays: c.stays}
				g := &Gateway{backend: node, now: time.Now, asker: &asker{connect: node.Connect}}
				b := &batch{records: []*v1.Record{{}}, stamp: c.stamp}
				g.append(ctx, 0, &aTopic, v1.Compression_COMPRESSION_UNSPECIFIED, b)
				if b.err == nil || !b.doubtful || *node.taken != 1 {
					t.Errorf("sent %d times, in doubt: %v, %v", *node.taken, b.doubtful, b.err)
				}
			})
		})
	}
}

// A partition that has forgotten one producer may have forgotten all: a batch that was
// refused for its number is sent again with a new id, not with another used one.
func TestForgottenProducers(t *testing.T) {
	ids := int64(0)
	g := &Gateway{producers: newProducers(func(context.Context) (*v1.Producer, error) {
		ids++
		return &v1.Producer{Id: ids}, nil
	})}
	info := &backend.TopicInfo{Name: "t", ID: [16]byte{1}}
	stamped := func(b *batch) (done func()) { return g.stampAll(t.Context(), info, nil, []*batch{b}) }
	first, second := stamped(&batch{records: make([]*v1.Record, 2)}), stamped(&batch{records: make([]*v1.Record, 2)})
	first()
	second()
	b := &batch{records: make([]*v1.Record, 1)}
	done := stamped(b)
	if b.stamp.Sequence != 2 {
		t.Fatalf("the first attempt has %v", b.stamp)
	}
	b.err = kerr.OutOfOrderSequenceNumber
	done()
	done = stamped(b)
	if b.stamp.Id != 3 || b.stamp.Sequence != 0 {
		t.Errorf("the second attempt has %v", b.stamp)
	}
	b.err = nil
	done()
}
