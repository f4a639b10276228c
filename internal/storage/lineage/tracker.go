package lineage

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/raftsman/raftsman/internal/storage/identity"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

const (
	fileName = "lineage.json"
	maxFile  = 16 << 20
)

// Options of a Tracker. All but Position are required.
type Options struct {
	FS       vfs.FS
	Dir      string
	Identity identity.Identity
	Logger   *slog.Logger
	// Position returns the disk's durable position, and must be quick. Without it the
	// position is a counter in the tracker's file, which Save raises after Wrote.
	Position func() uint64
}

// file is lineage.json.
type file struct {
	identity.Identity
	History history           `json:"history"`
	Counter uint64            `json:"counter,omitempty"`
	Claims  map[int32][]Claim `json:"claims,omitempty"`
}

// Tracker keeps a node's history and its claims about other nodes. It is safe for
// concurrent use. Only Save waits for the disk.
type Tracker struct {
	opts Options
	run  uint64

	announced atomic.Uint64 // the era that marks carry; 0 while there are none
	counter   atomic.Uint64 // durable
	wrote     atomic.Bool

	saving sync.Mutex

	mu       sync.Mutex
	history  history
	claims   map[int32][]Claim
	runs     map[int32]uint64 // of the peers, by their last handshake
	inUse    bool             // the cluster has been seen to use marks
	announce bool
	dirty    bool
}

// Open reads the file and begins a run. It must be called before anything is written
// that moves the position.
func Open(opts Options) (*Tracker, error) {
	t := &Tracker{opts: opts, claims: make(map[int32][]Claim), runs: make(map[int32]uint64)}
	f, err := read(opts.FS, vfs.Join(opts.Dir, fileName))
	var corrupt *vfs.DamageError
	switch {
	case errors.As(err, &corrupt):
		opts.Logger.Warn("the disk history is corrupt and was reset; checking replicas against their peers", "err", err)
		t.inUse = true
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return nil, fmt.Errorf("read the disk history: %w", err)
	default:
		t.inUse = true
		if f.ClusterID == opts.Identity.ClusterID && f.Claims != nil {
			t.claims = f.Claims
		}
		if f.Identity == opts.Identity {
			t.history = f.History
			t.counter.Store(f.Counter)
		}
	}
	t.history.begin(t.position())
	t.run, t.dirty = t.history.current(), true
	return t, nil
}

func read(fsys vfs.FS, name string) (f file, err error) {
	buf, err := vfs.ReadSealed(fsys, name, maxFile)
	if err != nil {
		return f, err
	}
	if err := json.Unmarshal(buf, &f); err != nil {
		return file{}, &vfs.DamageError{File: name, Reason: err.Error()}
	}
	return f, nil
}

func (t *Tracker) position() uint64 {
	if t.opts.Position != nil {
		return t.opts.Position()
	}
	return t.counter.Load()
}

// Wrote notes a durable write to a store that has no position of its own.
func (t *Tracker) Wrote() { t.wrote.Store(true) }

// Announce makes Mark return marks after the next successful Save.
func (t *Tracker) Announce() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.announce {
		t.inUse, t.announce, t.dirty = true, true, true
	}
}

// Mark returns the disk's present mark, if it may be announced.
func (t *Tracker) Mark() (Mark, bool) {
	era := t.announced.Load()
	if era == 0 {
		return Mark{}, false
	}
	return Mark{Era: era, Run: t.run, Position: t.position()}, true
}

// Save writes the file if it has changed. It writes nothing in a cluster that does not
// use marks.
func (t *Tracker) Save() error {
	t.saving.Lock()
	defer t.saving.Unlock()
	counter := t.counter.Load()
	if t.wrote.Swap(false) {
		counter++
	}
	t.mu.Lock()
	if !t.inUse || !t.dirty && counter == t.counter.Load() {
		t.mu.Unlock()
		return nil
	}
	era, announce := t.history.Era, t.announce
	buf, err := json.Marshal(file{Identity: t.opts.Identity, History: t.history, Counter: counter, Claims: t.claims})
	t.dirty = false
	t.mu.Unlock()
	if err == nil {
		err = vfs.WriteSealed(t.opts.FS, vfs.Join(t.opts.Dir, fileName), buf)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if err != nil {
		t.dirty = true
		if counter != t.counter.Load() {
			t.Wrote() // the next Save counts it
		}
		return fmt.Errorf("save the disk history: %w", err)
	}
	t.counter.Store(counter)
	if announce && era == t.history.Era {
		t.announced.Store(era)
	}
	return nil
}

// Lost returns a mark among the claims that this disk has not passed through.
func (t *Tracker) Lost(claims []Claim) (Mark, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, c := range claims {
		if c.Incarnation == t.opts.Identity.Incarnation && !t.history.covers(c.Mark, t.position()) {
			return c.Mark, true
		}
	}
	return Mark{}, false
}

// RollBack begins a new era because of a mark that Lost returned. No mark is announced
// until Save has made that durable, so the witnesses keep their evidence until then.
func (t *Tracker) RollBack(lost Mark) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.announced.Store(0)
	t.history.rollBack(lost)
	t.inUse, t.dirty = true, true
}

// Rollback identifies the last rollback, 0 if there was none. firstNew is what
// SetFirstNew has set since, or 0.
func (t *Tracker) Rollback() (id, firstNew uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.history.Past) == 0 {
		return 0, 0
	}
	return t.history.Era, t.history.FirstNew
}

// SetFirstNew records the lowest replica id that was assigned after a rollback. It does
// nothing if there has been another rollback since, or if one is recorded already.
func (t *Tracker) SetFirstNew(rollback, replica uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.history.Era == rollback && t.history.FirstNew == 0 {
		t.history.FirstNew, t.dirty = replica, true
	}
}

// Greeting is what two nodes tell each other when they connect.
type Greeting struct {
	Run    uint64  // of the sender; 0 means that it does not use marks
	Claims []Claim // about the receiver
}

// Greet returns the greeting for a node.
func (t *Tracker) Greet(node int32) Greeting {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.inUse {
		return Greeting{}
	}
	return Greeting{Run: t.run, Claims: slices.Clone(t.claims[node])}
}

// Met records the run in a node's greeting. Marks of its other runs are refused from now on.
func (t *Tracker) Met(node int32, run uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.runs[node] = run
}

// ErrSuperseded is returned for a mark of a process that another one has replaced. What
// that process sent after the mark was not part of any claim, and must be dropped.
var ErrSuperseded = errors.New("another process of that node has connected since")

// Heard records a mark of a node. Marks of one run may arrive in any order.
func (t *Tracker) Heard(node int32, c Claim) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if run := t.runs[node]; run != 0 && run != c.Run {
		return ErrSuperseded
	}
	claims := t.claims[node]
	if len(claims) > 0 && claims[0].Incarnation == c.Incarnation && claims[0].Era == c.Era &&
		claims[0].Run == c.Run && claims[0].Position >= c.Position {
		return nil
	}
	t.claims[node] = Updated(claims, c)
	t.inUse, t.dirty = true, true
	return nil
}
