package raftnet

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/model/featurelevel"
)

const (
	// laneIdle is how long a connection keeps lanes that it does not need, and how long it dials none after a failure.
	laneIdle = 30 * time.Second
	// meterBytes is how much a connection without lanes writes between two looks at its rate.
	meterBytes = 4 << 20
)

// A laneWriter writes the frames of a dialled Data connection, or of an accepted Bulk one. It keeps as many
// lanes as the rate and the round trip need. It belongs to the connection's writeLoop.
type laneWriter struct {
	p      *peer
	c      *conn
	main   *writer
	lanes  []outLane // main among them; they rotate, so that idle ones take turns
	needed time.Time // when the rate last needed more than one

	since time.Time // of the last look at the rate
	bytes int       // written since then

	dials    sync.WaitGroup
	dialling int          // dials whose result was not taken from dialled
	dialled  chan outLane // has room for all of them
	failed   time.Time    // when a dial last did
}

// An outLane is the dialler's side of a lane. A failed dial gives one without a writer.
type outLane struct {
	id uint64
	*writer
}

func newLaneWriter(p *peer, c *conn) *laneWriter {
	main := newWriter(c.nc)
	return &laneWriter{p: p, c: c, main: main, lanes: []outLane{{writer: main}}, since: time.Now(), dialled: make(chan outLane, maxLanes)}
}

// run is writeLoop with lanes. It waits for its dials.
func (w *laneWriter) run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer w.dials.Wait()
	defer cancel()
	return w.c.writeLoop(func(batch []*frame) error { return w.write(ctx, batch) })
}

func (w *laneWriter) write(ctx context.Context, batch []*frame) error {
	bytes := 0
	for _, f := range batch {
		bytes += f.size
	}
	w.bytes += bytes
	if w.bytes >= meterBytes || len(w.lanes) > 1 || w.dialling > 0 {
		if err := w.adapt(ctx, time.Now()); err != nil {
			return err
		}
	}
	if len(w.lanes) == 1 || bytes < chunkBytes {
		return w.main.write(batch)
	}
	return w.writeSection(cutChunks(batch))
}

// adapt opens lanes, or closes them all. A Data connection's probes make it run every second, and an idle
// Bulk connection is closed with its lanes.
func (w *laneWriter) adapt(ctx context.Context, now time.Time) error {
	w.takeDialled(now)
	roundTrip := w.p.roundTrip.Load()
	passed := now.Sub(w.since)
	if passed <= 2*roundTrip { // too short: the bytes may only have filled the send buffers
		return nil
	}
	wanted := lanesFor(w.bytes, passed, roundTrip)
	w.since = now
	w.bytes = 0
	if wanted > 1 {
		w.needed = now
		w.dialUpTo(ctx, wanted, now)
	}
	if len(w.lanes) == 1 || w.dialling > 0 || now.Sub(w.needed) < laneIdle {
		return nil
	}
	w.lanes = []outLane{{writer: w.main}}
	w.c.closeLanes()
	return w.announce(section{})
}

// lanesFor returns how many lanes to have after so many bytes were written in some time. It leaves room
// to grow, because a new lane takes seconds to reach its full rate.
func lanesFor(bytes int, passed, roundTrip time.Duration) int {
	inFlight := float64(bytes) * float64(roundTrip) / float64(passed)
	return min(1+3*int(inFlight/laneBytes), maxLanes)
}

func (w *laneWriter) takeDialled(now time.Time) {
	for len(w.dialled) > 0 {
		w.dialling--
		if l := <-w.dialled; l.writer != nil {
			w.lanes = append(w.lanes, l)
		} else {
			w.failed = now
		}
	}
}

func (w *laneWriter) dialUpTo(ctx context.Context, wanted int, now time.Time) {
	if w.p.n.Level() < featurelevel.Lanes || now.Sub(w.failed) < laneIdle {
		return
	}
	for len(w.lanes)+w.dialling < wanted {
		w.dialling++
		w.dials.Go(func() { w.dialled <- w.dial(ctx) })
	}
}

func (w *laneWriter) dial(ctx context.Context) outLane {
	id := w.p.n.nextID.Add(1)
	nc, err := w.p.dialLane(ctx, w.c, id)
	w.p.n.metrics.countDial(err)
	if err != nil {
		w.p.n.opts.Logger.Debug("cannot open a further connection to a peer", "node", w.p.node, "err", err)
		return outLane{}
	}
	return outLane{id: id, writer: newWriter(nc)}
}

func (w *laneWriter) announce(s section) error {
	f := s.frame()
	defer f.release()
	return w.main.write([]*frame{f})
}

// writeSection deals chunks out to the lanes. It writes in the order in which the acceptor reads, so a
// lane without room always has something that the acceptor can reach.
func (w *laneWriter) writeSection(chunks []*frame) error {
	loads := make([]laneLoad, len(w.lanes))
	for i, l := range w.lanes {
		loads[i] = loadOf(l.nc)
	}
	dealt := deal(loads, len(chunks))
	var s section
	for i, lane := range dealt {
		s.bytes += chunks[i].size
		s.lanes = append(s.lanes, w.lanes[lane].id)
	}
	if err := w.announce(s); err != nil {
		return err
	}
	for i, lane := range dealt {
		if err := w.lanes[lane].write(chunks[i : i+1]); err != nil {
			return err
		}
	}
	next := len(chunks) % len(w.lanes)
	w.lanes = slices.Concat(w.lanes[next:], w.lanes[:next])
	return nil
}

// cutChunks returns the bytes of a batch in parts of chunkBytes, without copying them.
func cutChunks(batch []*frame) []*frame {
	chunk := new(frame)
	chunks := []*frame{chunk}
	for _, f := range batch {
		for _, piece := range f.pieces {
			for len(piece) > 0 {
				if chunk.size == chunkBytes {
					chunk = new(frame)
					chunks = append(chunks, chunk)
				}
				n := min(len(piece), chunkBytes-chunk.size)
				chunk.pieces = append(chunk.pieces, piece[:n])
				chunk.size += n
				piece = piece[n:]
			}
		}
	}
	return chunks
}
