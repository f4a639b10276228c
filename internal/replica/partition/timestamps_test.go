package partition

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"log/slog"
	"math"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/model/record"
)

// timed is a batch of records at the given times, whose header says base and top.
func timed(base, top int64, times ...int64) record.Batch {
	b := make([]byte, record.BatchHeaderLen)
	be := binary.BigEndian
	b[16] = 2
	be.PutUint32(b[23:], uint32(len(times)-1))
	be.PutUint64(b[27:], uint64(base))
	be.PutUint64(b[35:], uint64(top))
	be.PutUint64(b[43:], math.MaxUint64)
	be.PutUint32(b[57:], uint32(len(times)))
	for i, ts := range times {
		rec := binary.AppendVarint([]byte{0}, ts-base)
		rec = binary.AppendVarint(rec, int64(i))
		rec = append(rec, 1, 1, 0) // no key, no value, no headers
		b = append(binary.AppendVarint(b, int64(len(rec))), rec...)
	}
	be.PutUint32(b[8:], uint32(len(b)-12))
	be.PutUint32(b[17:], crc32.Checksum(b[21:], crc32.MakeTable(crc32.Castagnoli)))
	return b
}

// checker is a partition that can only check batches.
func checker(now time.Time) *Partition {
	cfg := Config{Logger: slog.New(slog.DiscardHandler), Now: func() time.Time { return now }, Level: func() int { return featurelevel.Known }}
	return newPartition(cfg, &cfg)
}

// Records outside the timestamp bounds are refused. The clock is at 1,000,000.
func TestTimestampBounds(t *testing.T) {
	p := checker(time.UnixMilli(1_000_000))
	const s = time.Second
	for _, c := range []struct {
		name          string
		before, after time.Duration
		appendTime    bool
		batch         record.Batch
		bad           []int32
	}{
		{"no bounds", 0, 0, false, timed(0, 9_000_000, 0, 9_000_000), nil},
		{"within", 10 * s, 10 * s, false, timed(990_000, 1_010_000, 990_000, 1_010_000), nil},
		{"one too old", 10 * s, 10 * s, false, timed(989_999, 1_000_000, 989_999, 1_000_000), []int32{0}},
		{"one too new", 10 * s, 10 * s, false, timed(1_000_000, 1_010_001, 1_000_000, 1_010_001), []int32{1}},
		{"too new, no other bound", 0, 10 * s, false, timed(5, 1_010_001, 1_010_001, 5), []int32{0}},
		{"too old, behind a good base", 10 * s, 0, false, timed(1_000_000, 1_000_000, 1_000_000, 1, 2), []int32{1, 2}},
		{"too new, behind a header that hides it", 0, 10 * s, false, timed(5, 5, 5, 1_010_001), []int32{1}},
		{"before 1970", 0, 10 * s, false, timed(-5000, -5000, -5000), nil},
		{"no time", 10 * s, 10 * s, false, timed(-1, -1, -1), nil},
		{"the leader's time is taken anyway", 10 * s, 10 * s, true, timed(5, 5, 5), nil},
	} {
		settings := Settings{TimestampBeforeMax: c.before, TimestampAfterMax: c.after, LogAppendTime: c.appendTime}
		_, err := p.appender.check(&Write{Batch: c.batch}, &settings)
		var e *RecordsError
		if (err != nil) != (c.bad != nil) || err != nil && (!errors.As(err, &e) || !errors.Is(err, record.ErrInvalidTimestamp)) {
			t.Errorf("%s: %v", c.name, err)
			continue
		}
		var got []int32
		if e != nil {
			for _, r := range e.Records {
				got = append(got, r.Index)
			}
		}
		if fmt.Sprint(got) != fmt.Sprint(c.bad) {
			t.Errorf("%s: records %v, want %v", c.name, got, c.bad)
		}
	}
}

// A client may not set LogAppendTime, whatever the topic's configuration.
func TestProducerSetsNoAppendTime(t *testing.T) {
	for _, appendTime := range []bool{false, true} {
		b := timed(5, 5, 5)
		b.SetMaxTimestamp(5, true)
		settings := Settings{LogAppendTime: appendTime}
		if _, err := checker(time.Now()).appender.check(&Write{Batch: b}, &settings); !errors.Is(err, record.ErrInvalidTimestamp) {
			t.Errorf("LogAppendTime %v: %v", appendTime, err)
		}
	}
}

// The number of record errors for one batch is bounded.
func TestRecordErrorsAreBounded(t *testing.T) {
	times := make([]int64, 3000)
	settings := Settings{TimestampBeforeMax: time.Second}
	var e *RecordsError
	if _, err := checker(time.Now()).appender.check(&Write{Batch: timed(0, 0, times...)}, &settings); !errors.As(err, &e) || len(e.Records) != 1000 {
		t.Errorf("%v", err)
	}
}

// An older node takes such a header for corruption, so it waits for the feature level.
func TestEarlyTimestampsNeedTheLevel(t *testing.T) {
	p := checker(time.Now())
	p.cfg.Level = func() int { return featurelevel.Refill }
	for _, b := range []record.Batch{timed(-5000, -1, -5000), timed(100, 100, 50)} {
		if _, err := p.appender.check(&Write{Batch: b}, &Settings{}); !errors.Is(err, record.ErrInvalidTimestamp) {
			t.Errorf("base timestamp %d: %v", b.BaseTimestamp(), err)
		}
	}
}
