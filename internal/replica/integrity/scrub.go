package integrity

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/time/rate"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/base/metricset"
	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/replica"
	"github.com/raftsman/raftsman/internal/storage/seglog"
)

const (
	scrubChunk   = 1 << 20  // bytes read at once
	MinScrubRate = 64 << 10 // bytes a second
	// scrubLeast is what a read counts for: a thousand small partitions are not read in
	// one go.
	scrubLeast = 32 << 10
)

// scrubber reads all that the node's replicas have stored, over and over and slowly,
// and has the mender see to what is damaged: what no consumer reads is found before
// the other copies are gone too.
type scrubber struct {
	in   *Service
	log  *slog.Logger
	pace *rate.Limiter
	owed int64 // bytes that were read and not waited for yet

	read prometheus.Counter
	last prometheus.Gauge
}

func (in *Service) newScrubber() (*scrubber, error) {
	s := &scrubber{
		in: in, log: in.Logger, pace: pace.NewLimiter(in.ScrubRate),
		read: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "raftsman_scrubbed_bytes_total", Help: "Bytes of segments that were read and compared with their checksums in the background."}),
		last: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "raftsman_scrub_finished_timestamp_seconds", Help: "When the last full scrub of this node finished, in Unix seconds; 0 before the first."}),
	}
	if err := metricset.Register(in.Registerer, s.read, s.last); err != nil {
		return nil, fmt.Errorf("register metrics of scrubbing: %w", err)
	}
	return s, nil
}

// run goes through all open replicas, rests, and begins again, until ctx ends. Their order
// is any: a node that is often started again gets to each of them as well.
func (s *scrubber) run(ctx context.Context) {
	if pace.Rate(s.pace) <= 0 {
		return
	}
	for pace.Sleep(ctx, s.in.ScrubPause) == nil {
		open := s.in.Replicas.Partitions()
		for _, i := range rand.Perm(len(open)) {
			o := open[i]
			if err := s.replica(ctx, o); ctx.Err() != nil {
				return
			} else if err != nil {
				s.log.Debug("a replica was not scrubbed to its end", "topic", o.Topic, "partition", o.ID.Index, "err", err)
			}
		}
		if len(open) > 0 {
			s.last.Set(float64(s.in.Now().UnixMilli()) / 1000)
		}
	}
}

// replica reads what one replica has stored of all that was committed until now.
func (s *scrubber) replica(ctx context.Context, o *replica.LocalPartition) error {
	at, err := o.Partition.Storage().Progress()
	if err != nil {
		return err
	}
	q := seglog.DigestRequest{From: at.Start, To: at.HighWatermark, MaxBytes: scrubChunk}
	for q.From < q.To {
		jobs.Scrub.Begin(s.in.Board, nil)
		d, start, err := o.Partition.Storage().Digest(q)
		jobs.Scrub.Note(s.in.Board, nil, nil)
		switch {
		case err != nil:
			return err
		case start > q.From: // retention was faster
			q.From, q.Cursor = start, nil
			continue
		}
		for _, found := range d.Damage {
			s.found(o, found)
		}
		s.read.Add(float64(d.Bytes))
		if err := s.wait(ctx, d.Bytes); err != nil {
			return err
		}
		if d.Next <= q.From {
			return nil // a gap up to the end
		}
		q.From, q.Cursor = d.Next, d.Cursor
	}
	return nil
}

// wait keeps the rate after a read, by one pause for many small ones: to be woken costs an
// idle node more than they do.
func (s *scrubber) wait(ctx context.Context, bytes int64) error {
	if s.owed += max(bytes, scrubLeast); s.owed < scrubChunk {
		return context.Cause(ctx)
	}
	owed := s.owed
	s.owed = 0
	return s.in.Scheduler.Bulk(ctx, s.pace, owed)
}

// found reports damage that was not known, and has it mended.
func (s *scrubber) found(o *replica.LocalPartition, d seglog.Damage) {
	err := &seglog.DamageError{File: d.File, Offset: d.Pos, Reason: d.Reason}
	if s.in.repairer.add(o.ID, o.ReplicaID, d.Segment, err, nil) {
		s.log.Error("scrubbing found a corrupt segment; repairing it from another replica", "do", "check the disk",
			"topic", o.Topic, "partition", o.ID.Index, "replica", o.ReplicaID, "file", d.File, "byte", d.Pos, "reason", d.Reason)
	}
}
