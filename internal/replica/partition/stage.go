package partition

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"slices"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/storage/diskspace"
	"github.com/raftsman/raftsman/internal/storage/seglog"
	"github.com/raftsman/raftsman/pkg/replication"
)

const (
	// stagedAtOnce is how many partitions are fetched concurrently, to overlap round trips and syncs.
	stagedAtOnce = 8
	// longRoundTrip is the round trip from which a partition fetches more at once.
	longRoundTrip = 10 * time.Millisecond
	// maxStagedAge is how long the files of an unfinished snapshot transfer are kept.
	maxStagedAge = 24 * time.Hour
)

// A stager is the follower's side of a snapshot transfer, for Solo and Shard alike. It fetches the
// segments that a leader's manifest names, and keeps them until Partition.install adopts them.
// All its methods need the state machine's stageMu.
type stager struct {
	cfg    *Config // the replica's configuration
	logger *slog.Logger
	// arriving is group.arriving.
	arriving func() bool
	state    transferState
	// pins keep retention and compaction from removing live segments that the manifest names.
	pins []*seglog.Pin
	// complete has the manifest's segments, by partition directory, where the live log holds them all durably.
	complete map[string][]seglog.SegmentInfo
}

// A stageTarget is one partition's share of a leader's manifest.
type stageTarget struct {
	dir string
	log seglog.State
	// file returns the number under which the leader serves the segment with a base offset.
	file func(base int64) int64
	// needed reports whether installing the partition takes files. A deletion can end that at any time.
	needed func() bool
	// earlier returns the node's Copy of the partition, if it has one. It may be nil.
	earlier func() (Copy, bool)
	// inPlace extends the active segment in the live log instead of staging a copy. That saves a
	// shard hundreds of copies in each round, but it neither resumes nor reports progress.
	inPlace bool
}

// stage durably stores what the live partitions lack of the targets. After an error, the next
// call resumes where this one stopped.
func (s *stager) stage(ctx context.Context, live []*Partition, targets []stageTarget, fetch replication.Fetch, progress func(done, total int64)) error {
	s.complete = nil
	pins, byDir, goals, err := pinLive(live, targets)
	if err != nil { // keep the staged files: after a failed install, a durable manifest needs them
		s.unpin(pins)
		return err
	}
	if err = seglog.SyncAll(goals); err == nil {
		err = s.fetchAll(ctx, live, byDir, targets, fetch, progress)
	}
	if err == nil {
		pins, s.pins = s.pins, pins // the new pins replace those of an earlier transfer
	}
	if s.unpin(pins); err == nil {
		return nil
	}
	// Give the space back, or several replicas may fill the disk and none finish.
	if errors.Is(err, syscall.ENOSPC) && !errors.Is(err, diskspace.ErrPromised) {
		for _, t := range targets {
			err = errors.Join(err, s.cfg.Segments.FS.RemoveAll(stagedDir(t.dir)))
		}
		s.release()
		err = errors.Join(err, s.cfg.Segments.FS.SyncDir(s.cfg.Dir))
	}
	return fmt.Errorf("stage segments: %w", err)
}

// pinLive pins the partitions' segments, and returns the goals that make them durable. It fails if a
// partition is broken. The caller closes the pins, also after an error. It skips a partition whose
// records have all expired, because a full disk may have no room to make those durable.
func pinLive(live []*Partition, targets []stageTarget) (pins []*seglog.Pin, byDir map[string]*seglog.Pin, goals []seglog.Goal, err error) {
	byDir = make(map[string]*seglog.Pin)
	leader := make(map[string]seglog.State, len(targets))
	for _, t := range targets {
		leader[t.dir] = t.log
	}
	for _, p := range live {
		p.applyMu.Lock()
		if err = p.broken; err == nil && p.log != nil && (p.next == 0 || p.next > firstKept(leader[p.cfg.Dir], p.log.Life())) {
			pin := p.log.Pin()
			pins, byDir[p.cfg.Dir] = append(pins, pin), pin
			goals = append(goals, seglog.Goal{Log: p.log, State: pin.State()})
		}
		p.applyMu.Unlock()
		if err != nil {
			break
		}
	}
	return pins, byDir, goals, err
}

func (s *stager) fetchAll(ctx context.Context, partitions []*Partition, pins map[string]*seglog.Pin, targets []stageTarget, fetch replication.Fetch, progress func(done, total int64)) error {
	ledger := s.cfg.Segments.Writer.Ledger()
	promised, frees := s.cost(partitions, targets)
	var done, total, installed int64
	for _, t := range targets {
		total += bytesOf(t.log)
	}
	for _, p := range partitions {
		installed += p.Size()
	}
	staged := max(total-promised-installed, 0)
	s.state.staged.Store(staged)
	yields := s.yields(promised, installed)
	if yields {
		if err := s.admitMove(promised); err != nil {
			return err
		}
	}
	if err := ledger.Promise(promised, frees); err != nil {
		return err
	}
	s.state.pausedSince.Store(nil)
	defer func() { ledger.Owe(-promised) }()
	var mu sync.Mutex // guards promised, done and complete
	complete := make(map[string][]seglog.SegmentInfo)
	readBytes := s.readBytes(targets)
	work, failed := errgroup.WithContext(context.Background())
	work.SetLimit(stagedAtOnce)
	for _, t := range targets {
		if !t.needed() || failed.Err() != nil {
			continue
		}
		read := func(base int64, b []byte, off int64) (int, error) {
			if err := ctx.Err(); err != nil {
				return 0, err
			}
			if yields {
				if err := s.admitMove(0); err != nil {
					return 0, err
				}
			}
			mu.Lock()
			settled := min(promised, int64(len(b)))
			promised -= settled
			mu.Unlock()
			defer ledger.Owe(-settled)
			return fetch(t.file(base), b, off)
		}
		var reported int64
		report := func(bytes, _ int64) {
			mu.Lock()
			defer mu.Unlock()
			done, reported = done+bytes-reported, bytes
			s.state.staged.Store(max(done-installed, staged))
			progress(done, total)
		}
		work.Go(func() error {
			live, err := s.fetchOne(t, pins[t.dir], read, report, readBytes)
			if live {
				report(bytesOf(t.log), 0)
				mu.Lock()
				defer mu.Unlock()
				complete[t.dir] = t.log.Segments
			}
			return err
		})
	}
	if err := work.Wait(); err != nil {
		return err
	}
	progress(total, total)
	if err := s.cfg.Segments.FS.SyncDir(s.cfg.Dir); err != nil {
		return err
	}
	s.complete = complete
	return nil
}

// readBytes is how much one partition fetches at once. Each read takes a round trip, so on a long link
// a few large partitions share the buffers that stagedAtOnce of them would have.
func (s *stager) readBytes(targets []stageTarget) int64 {
	if s.cfg.Host == nil {
		return seglog.StageBytes
	}
	return readBytesFor(targets, s.cfg.Host.Net().LongestRoundTrip())
}

func readBytesFor(targets []stageTarget, roundTrip time.Duration) int64 {
	if roundTrip < longRoundTrip {
		return seglog.StageBytes
	}
	large := 0
	for _, t := range targets {
		if bytesOf(t.log) > seglog.StageBytes {
			large++
		}
	}
	return seglog.StageBytes * int64(stagedAtOnce/min(max(large, 1), stagedAtOnce))
}

// fetchOne fetches one partition's segments. live is true if its log now holds them all, and no
// staging directory is needed. pin is nil for a new or expired partition.
func (s *stager) fetchOne(t stageTarget, pin *seglog.Pin, fetch seglog.Fetch, progress func(done, total int64), readBytes int64) (live bool, err error) {
	if t.inPlace && pin != nil {
		if slices.Equal(pin.State().Segments, t.log.Segments) {
			return true, nil
		}
		if err := pin.StageEnd(t.log, fetch, readBytes); err != nil || pin.Covers(t.log) {
			return err == nil, err
		}
	}
	fsys := s.cfg.Segments.FS
	if err := fsys.MkdirAll(logDir(t.dir)); err != nil { // its name is synced with the staging directory's
		return false, err
	}
	if pin == nil && t.earlier != nil {
		if c, ok := t.earlier(); ok {
			if err := seglog.Preload(fsys, c.Dir, stagedDir(t.dir), c.Manifest.Log, t.log); err != nil {
				return false, err
			}
		}
	}
	return false, s.cfg.Segments.Writer.Stage(fsys, stagedDir(t.dir), t.log, pin, fetch, progress, readBytes)
}

func bytesOf(st seglog.State) (bytes int64) {
	for _, info := range st.Segments {
		bytes += info.Bytes
	}
	return bytes
}

// check returns nil if installing the targets would find all their segments.
func (s *stager) check(targets []stageTarget) error {
	for _, t := range targets {
		if !t.needed() || t.inPlace && slices.Equal(s.complete[t.dir], t.log.Segments) {
			continue
		}
		if err := seglog.Staged(s.cfg.Segments.FS, logDir(t.dir), stagedDir(t.dir), t.log); err != nil {
			return err
		}
	}
	return nil
}

// release abandons a transfer, so that the live segments can be removed again.
func (s *stager) release() {
	s.unpin(s.pins)
	s.forget()
}

// forget ends a transfer whose manifest is installed. The pins are void, since their logs are closed.
func (s *stager) forget() {
	s.pins, s.complete = nil, nil
	s.state.staged.Store(0)
}

func (s *stager) unpin(pins []*seglog.Pin) {
	if err := closePins(pins); err != nil {
		s.logger.Warn("can't remove obsolete segments", "err", err)
	}
}

func closePins(pins []*seglog.Pin) (err error) {
	for _, pin := range pins {
		err = errors.Join(err, pin.Close())
	}
	return err
}

// sweep removes a partition's staging directory if the partition has caught up through the raft
// log, or the directory is too old. A failure is only reported: nothing depends on the removal.
func (s *stager) sweep(p *Partition) (removed bool) {
	removed, err := s.removeUnused(p)
	jobs.Leftovers.Report(p.cfg.Board, p, jobs.Failure{Err: err, While: func() bool { return !p.Closed() }})
	if err != nil {
		p.logger().Warn("can't remove segments that were fetched to catch up", "err", err)
	}
	return removed
}

func (s *stager) removeUnused(p *Partition) (removed bool, err error) {
	fsys, dir := s.cfg.Segments.FS, stagedDir(p.cfg.Dir)
	info, err := fsys.Stat(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	applied, _ := p.Offsets()
	age := s.cfg.reached().Sub(s.cfg.fileTime(info.ModTime()))
	next, ok, err := seglog.StagedNext(fsys, dir)
	if err != nil || ok && next > applied.HighWatermark && age < maxStagedAge {
		return false, err
	}
	p.logger().Info("removing segments that were fetched to catch up and are not needed", "next_offset", applied.HighWatermark, "staged_next_offset", next, "age", age.Round(time.Second))
	if err := fsys.RemoveAll(dir); err != nil {
		return false, err
	}
	return true, fsys.SyncDir(p.cfg.Dir)
}
