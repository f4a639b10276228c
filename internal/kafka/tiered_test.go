package kafka

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// setCold changes the result of reads at an offset, as the start or the end of a download does.
func (p *memPartition) setCold(offset int64, result error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.cold = map[int64]error{offset: result}
	p.downloads++
	p.wakeLocked()
}

// coldRig has a topic with two batches in each of three partitions. The second of t/1 is being downloaded.
func coldRig(t *testing.T) (r *rig, cold *memPartition) {
	r = newRig(t, nil)
	r.back.mustCreate("t", 3)
	for i := range 6 {
		r.back.part("t", i%3).add(testBatch(10))
	}
	cold = r.back.part("t", 1)
	cold.setCold(1, backend.ErrPending)
	return r, cold
}

func longFetch(partitions ...int32) *kmsg.FetchRequest {
	req := fetchReq("t", [16]byte{}, 1, partitions...)
	req.MaxWaitMillis, req.SessionEpoch = 300_000, sessionFinal
	return req
}

func wantBatches(t *testing.T, resp kmsg.Response, want ...int) {
	t.Helper()
	var got []int
	for _, p := range resp.(*kmsg.FetchResponse).Topics[0].Partitions {
		wantCode(t, fmt.Sprint("partition ", p.Partition), p.ErrorCode, nil)
		got = append(got, len(p.RecordBatches)/len(testBatch(10)))
	}
	if !slices.Equal(got, want) {
		t.Errorf("batches: %v, want %v", got, want)
	}
}

func TestColdFetchWakesOnDownload(t *testing.T) {
	for _, inSession := range []bool{false, true} {
		r, cold := coldRig(t)
		c, req := r.dial(), longFetch(1)
		if inSession {
			s := &sessionClient{c: c, version: 12}
			wantBatches(t, s.fetch(req.Topics, nil, nil), 0)
			req.SessionID, req.SessionEpoch, req.Topics = s.id, s.epoch, nil
		}
		id := c.send(req, 12)
		testwait.True(t, "the fetch to park", func() bool { return cold.watched() == 1 })
		cold.setCold(1, nil)
		resp, _ := c.receive(req, id)
		wantBatches(t, resp, 1)
	}
}

func TestColdFetchBesideLocalPartitions(t *testing.T) {
	r, cold := coldRig(t)
	s, req := &sessionClient{c: r.dial(), version: 12}, longFetch(0, 1, 2)
	req.MaxBytes = 1000 // less than a partition's limit: the miss must not pass for a full response
	wantBatches(t, ask[*kmsg.FetchResponse](s.c, req, 12), 1, 0, 1)

	oneBatch := func(req *kmsg.FetchRequest) { req.MaxBytes = 1 }
	s.fetch(req.Topics, nil, oneBatch)
	s.fetch(nil, nil, oneBatch)
	cold.setCold(1, nil)
	if got := s.fetch(nil, nil, oneBatch); got.Topics[0].Partitions[0].Partition != 1 {
		t.Errorf("the downloaded partition is not served first: %v", summary(r, got))
	}
}

func TestColdFetchDoesNotLookLikeTheEnd(t *testing.T) {
	r, _ := coldRig(t)
	req := fetchReq("t", [16]byte{}, 1, 1, 1, 2)
	req.SessionEpoch, req.Topics[0].Partitions[1].FetchOffset = sessionFinal, 0
	wantBatches(t, ask[*kmsg.FetchResponse](r.dial(), req, 12), 0, 0, 1)
}

func TestStorageErrorIsPaced(t *testing.T) {
	r, cold := coldRig(t)
	cold.setCold(1, kerr.KafkaStorageError)
	c, req, began, logged := r.dial(), longFetch(1, 0), time.Now(), r.logs.String()
	req.Topics[0].Partitions[1].FetchOffset = 2
	armed := make(chan struct{}, 8)
	idle := r.back.part("t", 0)
	idle.mu.Lock()
	idle.armed = armed
	idle.mu.Unlock()
	id := c.send(req, 12)
	select {
	case <-armed:
	case <-time.After(time.Minute):
		t.Fatal("the fetch has not parked")
	}
	cold.setCold(1, backend.ErrPending) // the next attempt must not hide the error
	resp, _ := c.receive(req, id)
	wantCode(t, "the cold partition", resp.(*kmsg.FetchResponse).Topics[0].Partitions[0].ErrorCode, kerr.KafkaStorageError)
	if took := time.Since(began); took < storageBackoff || r.logs.String() != logged {
		t.Errorf("the response took %v, and the log has: %s", took, r.logs)
	}
}

func TestOldClientsGetARetriableStorageError(t *testing.T) {
	r, cold := coldRig(t)
	cold.setCold(1, kerr.KafkaStorageError)
	for version, want := range map[int16]*kerr.Error{5: kerr.NotLeaderForPartition, 6: kerr.KafkaStorageError} {
		resp := ask[*kmsg.FetchResponse](r.dial(), longFetch(1), version)
		wantCode(t, fmt.Sprint("version ", version), resp.Topics[0].Partitions[0].ErrorCode, want)
	}
}

func TestRemoteSearches(t *testing.T) {
	r, req := newRig(t, nil), kmsg.NewPtrListOffsetsRequest()
	const partitions = maxSearches + 5
	r.back.mustCreate("t", partitions)
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: "t"}}
	for i := range partitions {
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, kmsg.ListOffsetsRequestTopicPartition{Partition: int32(i), CurrentLeaderEpoch: -1})
		if i > 0 {
			r.back.part("t", i).setCold(0, backend.ErrPending)
		}
	}
	awaitSearches := func(want int32) {
		t.Helper()
		testwait.True(t, fmt.Sprint(want, " searches"), func() bool {
			var n int32
			for i := range partitions {
				n += r.back.part("t", i).searching.Load()
			}
			return n == want
		})
	}
	c := r.dial()
	req.TimeoutMillis = 10
	got := ask[*kmsg.ListOffsetsResponse](c, req, 10).Topics[0].Partitions
	wantCode(t, "the local partition", got[0].ErrorCode, nil)
	for _, p := range got[1:] {
		wantCode(t, "a search that timed out", p.ErrorCode, kerr.KafkaStorageError)
	}
	req.TimeoutMillis = 300_000
	c.send(req, 10)
	c.send(req, 10) // it starts only if the reader is free
	awaitSearches(2 * maxSearches)
	c.nc.Close()
	awaitSearches(0)
}
