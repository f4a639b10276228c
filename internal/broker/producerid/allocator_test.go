package producerid

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"

	"github.com/raftsman/raftsman/internal/bootstrap/datadir"
	"github.com/raftsman/raftsman/internal/storage/identity"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/testseed"
)

// counter hands out blocks as etcd does, while it is there.
type counter struct {
	mu   sync.Mutex
	next int64
	away bool
}

func (c *counter) alloc(_ context.Context, n int64) (int64, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.away {
		return 0, errors.New("etcd is unreachable")
	}
	first := c.next
	c.next += n
	return first, nil
}

func openIDs(fsys vfs.FS, c *counter) *Allocator {
	p := &Allocator{
		fs: fsys, dir: "d", id: identity.Identity{ClusterID: "c", NodeID: 1, Incarnation: "i"},
		alloc: c.alloc, log: slog.New(slog.DiscardHandler),
	}
	p.load()
	return p
}

// TestProducerIDsAreNeverGivenTwice takes ids through crashes at any moment, with
// and without etcd: none comes twice, and there are some while etcd is away.
func TestProducerIDsAreNeverGivenTwice(t *testing.T) {
	seed := testseed.For(t)
	rnd := rand.New(rand.NewPCG(seed, 1))
	fsys := vfs.NewMem()
	if err := errors.Join(fsys.MkdirAll("d"), fsys.SyncDir("")); err != nil {
		t.Fatal(err)
	}
	c := &counter{next: 1}
	given := map[int64]bool{}
	for life := range 60 {
		p := openIDs(fsys, c)
		c.away = life > 0 && life%3 > 0
		fsys.ArmCrash(10 + rnd.Int64N(20))
		for range rnd.IntN(600) {
			id, err := p.Take(t.Context())
			if errors.Is(err, vfs.ErrCrashed) {
				break
			}
			if err != nil {
				t.Fatalf("life %d, etcd away %v: %v", life, c.away, err)
			}
			if given[id] {
				t.Fatalf("life %d: id %d was given out before", life, id)
			}
			given[id] = true
		}
		p.Close()
		if e := p.End(); e > c.next {
			t.Fatalf("it says that it holds ids up to %d, and %d is the next", e, c.next)
		}
		fsys.Crash(rnd)
	}
	if len(given) < 1000 {
		t.Fatalf("only %d ids", len(given))
	}
}

// TestProducerReserveOfAnother is not used, nor one that makes no sense or is damaged.
func TestProducerReserveOfAnother(t *testing.T) {
	sealed := vfs.Seal([]byte(`{"cluster_id":"c","node":1,"incarnation":"i","blocks":[{"next":905,"end":990}]}`))
	for _, text := range []string{
		`{"cluster_id":"c","node":2,"incarnation":"i","blocks":[{"next":5,"end":900}]}`,
		`{"cluster_id":"c","node":1,"incarnation":"i","blocks":[{"next":5,"end":4}]}`,
		`{"cluster_id":"c","node":1,"incarn`, ``,
		strings.Replace(string(sealed), "905", "105", 1), // one bit
	} {
		fsys := vfs.NewMem()
		if err := fsys.MkdirAll("d"); err != nil {
			t.Fatal(err)
		}
		if err := vfs.WriteFileAtomic(fsys, "d/"+datadir.ProducerFile, []byte(text)); err != nil {
			t.Fatal(err)
		}
		c := &counter{next: 1000}
		if id, err := openIDs(fsys, c).Take(t.Context()); err != nil || id != 1000 {
			t.Errorf("%s: id %d, %v", text, id, err)
		}
	}
}

// TestProducerIDFloor: below it nothing is given out any more, of what is in reserve,
// of what is on its way, and after a restart.
func TestProducerIDFloor(t *testing.T) {
	fsys := vfs.NewMem()
	if err := errors.Join(fsys.MkdirAll("d"), fsys.SyncDir("")); err != nil {
		t.Fatal(err)
	}
	c := &counter{next: 1}
	p := openIDs(fsys, c)
	take := func() int64 {
		t.Helper()
		id, err := p.Take(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return id
	}
	take()
	p.Close()
	if err := p.Skip(producerBlock + 7); err != nil {
		t.Fatal(err)
	}
	if id := take(); id != producerBlock+7 {
		t.Errorf("got %d, want the floor", id)
	}
	p.mu.Lock()
	p.reserve = append([]idBlock{{5, 50}}, p.reserve...) // what came late
	p.ready = idBlock{}
	p.mu.Unlock()
	if id := take(); id <= producerBlock+7 {
		t.Errorf("got %d, below the floor", id)
	}
	p.Close()
	p = openIDs(fsys, c)
	if id := take(); id <= producerBlock+7 {
		t.Errorf("after a restart got %d, below the floor", id)
	}
	if err := p.Skip(3); err != nil { // lower than what was given out
		t.Fatal(err)
	}
	if id := take(); id <= producerBlock+8 {
		t.Errorf("after a lower floor got %d", id)
	}
	p.Close()
}

func TestProducerIDsWithoutInodes(t *testing.T) {
	fsys, c, given := vfs.NewMem(), &counter{next: 1}, map[int64]bool{}
	if err := fsys.MkdirAll("d"); err != nil {
		t.Fatal(err)
	}
	var mu sync.Mutex
	for _, inodes := range []int64{1, 0, 1, 1, 0} {
		fsys.SetInodes(inodes)
		p := openIDs(fsys, c)
		p.alloc = func(ctx context.Context, n int64) (int64, error) {
			mu.Lock()
			defer mu.Unlock()
			return c.alloc(ctx, n)
		}
		for range 3 * producerChunk {
			id, err := p.Take(t.Context())
			if err != nil || given[id] {
				t.Fatalf("id %d, given before: %t, %v", id, given[id], err)
			}
			given[id] = true
		}
		p.Close()
	}
}

func TestProducerIDsWithoutAWritableDisk(t *testing.T) {
	p := openIDs(vfs.NewMem(), &counter{next: 1}) // its directory is missing
	defer p.Close()
	p.filling = true // no refill runs beside the test
	given := map[int64]bool{}
	for range 3 * producerChunk {
		id, err := p.Take(t.Context())
		if err != nil || given[id] {
			t.Fatalf("id %d after %d others: %v", id, len(given), err)
		}
		given[id] = true
	}
}
