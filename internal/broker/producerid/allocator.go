package producerid

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/bootstrap/datadir"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/storage/identity"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

const (
	// producerBlock is how many producer ids are taken from etcd at once.
	producerBlock = 10_000
	// producerChunk is how many of them are struck off the reserve on disk at once;
	// that many at most are lost when the node stops.
	producerChunk   = 100
	refillTimeout   = 5 * time.Second
	renewTimeout    = time.Second
	maxProducerFile = 1 << 16
)

// Allocator hands out producer ids from blocks that etcd gave to this node.
// More than a block is kept in reserve, on disk too, so that new producers get
// an id while etcd is away. An id is given out only after the reserve on disk
// was written without it: not even a crash gives one out twice.
type Allocator struct {
	fs    vfs.FS
	dir   string
	id    identity.Identity // whose reserve it is
	alloc func(ctx context.Context, n int64) (first int64, err error)
	log   *slog.Logger
	board *jobs.Board
	// rollback identifies the disk's last rollback, and connected reports whether etcd
	// answers. Either may be nil.
	rollback  func() uint64
	connected func() bool

	renewing sync.Mutex // before mu

	mu      sync.Mutex
	ready   idBlock   // no longer in the reserve on disk
	reserve []idBlock // as on disk, or more
	filling bool
	floor   int64 // nothing below it is given out
	wg      sync.WaitGroup
	// since is the rollback after which the ids were taken: older ones may have been given out.
	since uint64
	// inherited says that the reserve was read from disk. The file may be an older copy
	// that nothing else betrays, so it is used only while etcd is away.
	inherited bool
}

// idBlock is the ids from Next on, below End.
type idBlock struct {
	Next int64 `json:"next"`
	End  int64 `json:"end"`
}

func (b idBlock) left() int64 { return b.End - b.Next }

// above is what a block has from floor on.
func (b idBlock) above(floor int64) idBlock { return idBlock{min(max(b.Next, floor), b.End), b.End} }

// producerReserve is producerFile.
type producerReserve struct {
	identity.Identity
	Blocks   []idBlock `json:"blocks"`
	Rollback uint64    `json:"rollback,omitempty"` // see producerIDs.since
}

// readProducerReserve reads the reserve of a data directory; none is no error.
func readProducerReserve(fsys vfs.FS, dir string) (r producerReserve, err error) {
	name := vfs.Join(dir, datadir.ProducerFile)
	buf, err := vfs.ReadSealed(fsys, name, maxProducerFile)
	if errors.Is(err, fs.ErrNotExist) {
		return r, nil
	}
	if err != nil {
		return r, err
	}
	if err := json.Unmarshal(buf, &r); err != nil {
		return r, fmt.Errorf("%s: %w", name, err)
	}
	for _, b := range r.Blocks {
		if b.Next < 1 || b.End < b.Next {
			return r, fmt.Errorf("%s: a block from %d to %d", name, b.Next, b.End)
		}
	}
	return r, nil
}

// load takes up the reserve of the node's former life. One that can't be read is
// given up: its ids are lost, and none is given out twice.
func (p *Allocator) load() {
	r, err := readProducerReserve(p.fs, p.dir)
	switch {
	case err != nil:
		p.log.Warn("cannot read the producer id reserve; requesting new ids from etcd", "err", err)
	case r.Identity == p.id:
		p.reserve, p.since, p.inherited = r.Blocks, r.Rollback, true
	case len(r.Blocks) > 0:
		p.log.Warn("the producer id reserve belongs to another node; requesting new ids from etcd", "belongs_to", r.Identity.String())
	}
}

// saveLocked writes the reserve.
func (p *Allocator) saveLocked() error {
	buf, err := json.Marshal(producerReserve{p.id, p.reserve, p.since})
	if err != nil {
		return err
	}
	return vfs.WriteSealed(p.fs, vfs.Join(p.dir, datadir.ProducerFile), buf)
}

// Take returns an id that was never given out before.
func (p *Allocator) Take(ctx context.Context) (int64, error) {
	p.renew(ctx)
	id, ok, err := p.local()
	if err != nil {
		return p.takeUnrecorded(ctx, err)
	}
	if !ok {
		first, err := p.alloc(ctx, producerBlock)
		if err != nil {
			return 0, err
		}
		p.mu.Lock()
		p.addLocked(first)
		p.mu.Unlock()
		if id, ok, err = p.local(); err != nil {
			return p.takeUnrecorded(ctx, err)
		} else if !ok { // others were quicker with all of it
			return 0, errors.New("the producer ids ran out")
		}
	}
	p.Replenish(ctx)
	return id, nil
}

// takeUnrecorded serves from a new block that is never written to disk, so its use needs no record either.
func (p *Allocator) takeUnrecorded(ctx context.Context, diskErr error) (int64, error) {
	first, err := p.alloc(ctx, producerChunk)
	if err != nil {
		return 0, fmt.Errorf("%w; etcd has given no other ids: %w", diskErr, err)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if first < p.floor {
		return 0, errors.New("the producer ids were raised meanwhile")
	}
	p.ready = idBlock{first + 1, first + producerChunk}
	return first, nil
}

// renew replaces an inherited reserve if etcd answers.
func (p *Allocator) renew(ctx context.Context) {
	p.renewing.Lock()
	defer p.renewing.Unlock()
	p.mu.Lock()
	inherited := p.inherited
	p.mu.Unlock()
	if !inherited || p.connected == nil || !p.connected() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, renewTimeout)
	defer cancel()
	first, err := p.alloc(ctx, producerBlock)
	if err != nil {
		return // the next id tries again
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.addLocked(first)
}

// addLocked takes a block from etcd into the reserve.
func (p *Allocator) addLocked(first int64) {
	p.dropStaleLocked()
	if p.inherited {
		p.ready, p.reserve, p.inherited = idBlock{}, nil, false
	}
	p.reserve = append(p.reserve, idBlock{first, first + producerBlock})
}

// dropStaleLocked gives up the ids from before the last rollback.
func (p *Allocator) dropStaleLocked() {
	if p.rollback == nil {
		return
	}
	if now := p.rollback(); now != p.since {
		p.ready, p.reserve, p.since = idBlock{}, nil, now
	}
}

// local takes an id that this node has; ok is false when it has none.
func (p *Allocator) local() (id int64, ok bool, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.dropStaleLocked()
	if p.ready.left() == 0 {
		if p.ready, ok = p.strikeLocked(); !ok {
			return 0, false, nil
		}
		if err := p.saveLocked(); err != nil {
			p.ready = idBlock{} // nobody knows whether they are still on disk
			return 0, false, fmt.Errorf("record the used producer ids: %w", err)
		}
	}
	p.ready.Next++
	return p.ready.Next - 1, true, nil
}

// strikeLocked moves some ids out of the reserve.
func (p *Allocator) strikeLocked() (b idBlock, ok bool) {
	for len(p.reserve) > 0 {
		first := &p.reserve[0]
		*first = first.above(p.floor) // it may have come while the floor was raised
		if first.left() == 0 {
			p.reserve = p.reserve[1:]
			continue
		}
		b = idBlock{first.Next, min(first.Next+producerChunk, first.End)}
		first.Next = b.End
		return b, true
	}
	return b, false
}

// MaxFloor is far more than there will ever be, and leaves as many above it.
const MaxFloor = 1 << 62

// Skip gives up the ids below floor that this node has.
func (p *Allocator) Skip(floor int64) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.floor = max(p.floor, floor)
	p.ready = p.ready.above(p.floor)
	for i, b := range p.reserve {
		p.reserve[i] = b.above(p.floor)
	}
	if err := p.saveLocked(); err != nil {
		return fmt.Errorf("record the discarded producer ids: %w", err)
	}
	return nil
}

// Replenish takes another block when less than one is in reserve, beside the caller.
func (p *Allocator) Replenish(ctx context.Context) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.dropStaleLocked()
	var left int64
	for _, b := range p.reserve {
		left += b.left()
	}
	if p.filling || left >= producerBlock && !p.inherited {
		return
	}
	p.filling = true
	p.wg.Go(func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), refillTimeout)
		defer cancel()
		first, err := p.alloc(ctx, producerBlock)
		p.mu.Lock()
		defer p.mu.Unlock()
		p.filling = false
		if err != nil {
			p.log.Debug("no producer ids in reserve, retrying with the next one", "err", err)
			return
		}
		p.addLocked(first)
		if err := p.saveLocked(); err != nil {
			jobs.StateFile.Report(p.board, p, jobs.Failure{Err: err, Retry: func() error {
				p.mu.Lock()
				defer p.mu.Unlock()
				return p.saveLocked()
			}})
			p.log.Warn("cannot write the producer id reserve", "do", "check the disk; new producers cannot start after a restart without etcd", "err", err)
		}
	})
}

// End is above every id that this node holds or has given out since its start.
func (p *Allocator) End() (end int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, b := range append(p.reserve, p.ready) {
		end = max(end, b.End)
	}
	return end
}

// Close waits for a refill under way.
func (p *Allocator) Close() { p.wg.Wait() }

// Options configure an Allocator.
type Options struct {
	FS       vfs.FS
	DataDir  string
	Identity identity.Identity
	Store    *cluster.Store
	Logger   *slog.Logger
	Board    *jobs.Board
	// Rollback identifies the last rollback of the data directory; 0: there was none.
	Rollback func() uint64
}

// New reads the reserve that the data directory has.
func New(o Options) *Allocator {
	p := &Allocator{fs: o.FS, dir: o.DataDir, id: o.Identity, alloc: o.Store.AllocProducerIDs, connected: o.Store.Connected, log: o.Logger, board: o.Board, rollback: o.Rollback}
	p.load()
	return p
}

// ReadEnd returns the id after the highest that a data directory has in reserve.
func ReadEnd(fsys vfs.FS, dir string) (end int64, err error) {
	reserve, err := readProducerReserve(fsys, dir)
	for _, b := range reserve.Blocks {
		end = max(end, b.End)
	}
	return end, err
}
