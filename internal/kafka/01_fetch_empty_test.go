package kafka

import (
	"encoding/binary"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// shortenedBatch is a batch of three offsets that has only its first record left.
func shortenedBatch() []byte {
	b := testBatch(100)
	binary.BigEndian.PutUint32(b[23:], 2)
	return seal(b)
}

// rigWith has the topic t with a partition for each layout: e is an empty batch, s a shortened one, and r one with a record.
func rigWith(t *testing.T, layouts ...string) *rig {
	r := newRig(t, nil)
	r.back.mustCreate("t", int32(len(layouts)))
	for i, layout := range layouts {
		for _, kind := range layout {
			r.back.part("t", i).add(map[rune][]byte{'e': record.Empty(0), 's': shortenedBatch(), 'r': testBatch(100)}[kind])
		}
	}
	return r
}

func wantLayouts(t *testing.T, resp kmsg.Response, want ...string) {
	t.Helper()
	var got []string
	for _, p := range resp.(*kmsg.FetchResponse).Topics[0].Partitions {
		wantCode(t, "a partition", p.ErrorCode, nil)
		layout := ""
		for rest := record.Batch(p.RecordBatches); len(rest) > 0; rest = rest[rest.Size():] {
			switch {
			case rest.NumRecords() == 0:
				layout += "e"
			case rest.LastOffsetDelta() > 0:
				layout += "s"
			default:
				layout += "r"
			}
		}
		got = append(got, layout)
	}
	if !slices.Equal(got, want) {
		t.Errorf("batches: %q, want %q", got, want)
	}
}

func TestFetchReadsOnToARecord(t *testing.T) {
	fetch := func(offset int64, maxBytes int32, layouts []string, want ...string) {
		t.Helper()
		r := rigWith(t, layouts...)
		req := fetchReq("t", [16]byte{}, offset, []int32{0, 1}[:len(layouts)]...)
		req.MaxBytes = maxBytes
		wantLayouts(t, ask[*kmsg.FetchResponse](r.dial(), req, 12), want...)
		testwait.True(t, "all data to be released", func() bool { return r.back.part("t", 0).outstanding() == 0 })
	}
	fetch(0, 1, []string{"rr"}, "r")
	fetch(0, 1, []string{"err"}, "er")
	fetch(0, 1, []string{"eeerr"}, "eeer")
	fetch(0, 150, []string{"eeerr"}, "eeer")
	fetch(0, 1000, []string{"eeerr"}, "eeerr")
	fetch(0, 1, []string{"ee"}, "ee")
	fetch(0, 1, []string{"sr"}, "s")
	fetch(1, 1, []string{"serr"}, "ser")
	fetch(2, 1, []string{"s"}, "s")
	fetch(0, 1, []string{"e", "rr"}, "e", "r")
	fetch(0, 1, []string{"er", "er"}, "er", "")
	fetch(0, 250, []string{"r", "er"}, "r", "e")
}

func TestEmptyBatchBeforeADownload(t *testing.T) {
	r := rigWith(t, "er")
	cold := r.back.part("t", 0)
	c := r.dial()
	req := fetchReq("t", [16]byte{}, 0, 0)
	req.MaxBytes = 1
	for _, result := range []error{backend.ErrPending, kerr.KafkaStorageError} {
		cold.setCold(1, result)
		wantLayouts(t, ask[*kmsg.FetchResponse](c, req, 12), "e")
	}
	cold.setCold(1, backend.ErrPending)
	req.MaxWaitMillis = 300_000
	id := c.send(req, 12)
	testwait.True(t, "the fetch to park", func() bool { return cold.watched() == 1 })
	cold.setCold(1, nil)
	resp, _ := c.receive(req, id)
	wantLayouts(t, resp, "er")
}

func TestEmptyBatchAtTheEndIsPaced(t *testing.T) {
	c := rigWith(t, "e").dial()
	req := fetchReq("t", [16]byte{}, 0, 0)
	req.MaxWaitMillis = 300_000
	began := time.Now()
	wantLayouts(t, ask[*kmsg.FetchResponse](c, req, 12), "e")
	if took := time.Since(began); took < emptyPause || took > time.Minute {
		t.Errorf("the response took %v, want about %v", took, emptyPause)
	}
}
