package check

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/torture/history"
)

// job checks the history of one record, in a group with four deliveries and a back-off of 2, 4 and 5 s.
// A step is NAME or NAME:NUMBER, where the number is a delivery count or the seconds to wait. Its outcome
// is unknown with a trailing "?". With a trailing "(" it ends at the step ")". Only "own-fetch" has the
// client of the acknowledgements.
func job(t *testing.T, want, steps string) {
	t.Helper()
	s, first := newScript(), []int64{0}
	s.do(history.Event{Op: history.Configure, Group: "g", Retries: &history.Retries{Limit: 4, Backoff: 2 * time.Second, MaxBackoff: 5 * time.Second}}, history.Event{})
	s.do(history.Event{Op: history.Produce, Client: "p", Topic: "a"}, history.Event{})
	var now int64
	var open history.Event
	for step := range strings.FieldsSeq(steps) {
		name, number, _ := strings.Cut(strings.TrimRight(step, "?("), ":")
		n, _ := strconv.ParseInt(number, 10, 16)
		begin, end := history.Event{T: now, Op: history.Acknowledge, Client: "own-fetch", Group: "g", Topic: "a"}, history.Event{T: now, Is: history.OK}
		switch name {
		case "wait":
			now += n * int64(time.Second)
			continue
		case ")":
			open.T = now
			s.Add(open)
			continue
		case "fetch", "own-fetch":
			begin.Op, begin.Client = history.Acquire, name
			end.Acquired, end.Deliveries = map[int32][]history.Run{0: {{Records: []history.Record{{Client: "p"}}}}}, map[int32][]int16{0: {int16(n)}}
		case "accept":
			begin.Acks = &history.Acks{Accept: first}
		case "reject":
			begin.Acks = &history.Acks{Reject: first}
		case "release":
			begin.Acks = &history.Acks{Release: first, Deliveries: []int16{int16(n)}}
		case "letter", "exhausted":
			begin.Op, begin.Count, begin.Exhausted = history.DeadLetter, n, name == "exhausted"
		case "redrive":
			begin.Op, begin.Offsets = history.Redrive, first
		case "redrive-all":
			begin.Op = history.RedriveAll
		case "truncate":
			begin.Op, begin.Offset = history.Truncate, 1
		default:
			t.Fatalf("unknown step %s", step)
		}
		if end.ID = s.start(begin); strings.HasSuffix(step, "?") {
			end.Is = history.Unknown
		}
		if strings.HasSuffix(step, "(") {
			open = end
		} else {
			s.Add(end)
		}
	}
	s.share(history.Drained)
	s.finds(t, want)
}

func TestDeliveryCounts(t *testing.T) {
	job(t, "", "fetch:1 fetch:1 release:1? fetch:1 fetch:4 exhausted:4")
	job(t, "", "fetch:1( fetch:1 release:1 ) accept")
	job(t, "delivery-limit", "fetch:5 accept")
	job(t, "delivery-limit", "fetch:0 accept")
	job(t, "delivery-limit", "exhausted:5")
	job(t, "delivery-limit", "letter:0")
	job(t, "exhausted-early", "fetch:3 release:3 exhausted:3")
	job(t, "delivery-not-counted", "fetch:1 release:1 wait:9 fetch:1 accept")
	job(t, "delivery-not-counted", "fetch:4 release:4 wait:9 fetch:4 accept")
	job(t, "delivery-not-counted", "release:1( fetch:2 release:2 ) wait:9 fetch:2 accept")
}

func TestBackoff(t *testing.T) {
	job(t, "", "fetch:1 release:1 wait:2 fetch:2 release:2 wait:4 fetch:3 release:3 wait:5 fetch:4 accept")
	job(t, "", "release:1( wait:1 ) fetch:2( wait:1 ) accept")
	job(t, "", "release:1? fetch:2 accept")
	job(t, "delivered-early", "wait:9 release:1 wait:1 fetch:2 accept")
	job(t, "delivered-early", "release:2 wait:3 fetch:3 accept")
	job(t, "delivered-early", "release:3 wait:4 fetch:4 accept")
	job(t, "delivered-early", "own-fetch:2( release:1 ) accept")
}

func TestRedrives(t *testing.T) {
	job(t, "", "reject redrive fetch:1 fetch:1 accept letter:1")
	job(t, "", "release:4 redrive( fetch:1 fetch:1 accept ) exhausted:4")
	job(t, "", "reject redrive? letter:1")
	job(t, "", "reject redrive? redrive? fetch:1 accept redrive-all letter:1")
	job(t, "", "reject redrive fetch:1 reject redrive fetch:1 accept letter:1 letter:1")
	job(t, "", "reject redrive-all( redrive ) letter:1 exhausted:4")
	job(t, "", "reject redrive truncate? letter:1")
	job(t, "", "reject redrive-all? letter:1")
	job(t, "", "release:1 reject( redrive fetch:1 ) fetch:1 accept letter:2")
	job(t, "", "release:3 release:4( redrive fetch:1 ) fetch:1 accept exhausted:4")
	job(t, "delivered-again", "reject redrive fetch:1 accept fetch:1 letter:1")
	job(t, "delivered-early", "release:4 redrive fetch:1 release:1 fetch:2 accept exhausted:4")
	job(t, "redriven-twice", "reject redrive redrive fetch:1 accept letter:1")
	job(t, "redriven-twice", "reject redrive? fetch:1 accept redrive? fetch:1 accept letter:1")
	job(t, "redrive-lost", "reject redrive letter:1")
	job(t, "redrive-lost", "accept? reject redrive fetch:1 letter:1")
	job(t, "redrive-lost", "reject redrive? fetch:1 letter:1")
	job(t, "redrive-lost", "reject redrive? redrive-all letter:1")
}
