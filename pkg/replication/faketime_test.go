package replication

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// running runs f in fake time with n connected hosts, whose disks are in memory.
func running(t *testing.T, n int32, f func(*testing.T, *hosts)) { fakeHosts(t, n, false, f) }

// stepped is running without the hosts' background loops. The test takes their steps.
func stepped(t *testing.T, n int32, f func(*testing.T, *hosts)) { fakeHosts(t, n, true, f) }

func fakeHosts(t *testing.T, n int32, stepped bool, f func(*testing.T, *hosts)) {
	inFakeTime(t, func(t *testing.T) {
		h := startHosts(t, StoreWAL, 0)
		h.net, h.stepped = newFaultNet(true), stepped
		h.tune = func(c *Config) { c.Dir, c.HeartbeatTimeout, c.WALFileSize = "/data", 0, 256<<10 }
		disks := make(map[int32]FS)
		h.fs = func(id int32) FS { return disks[id] }
		for id := int32(1); id <= n; id++ {
			disks[id], h.addrs[id] = vfs.NewMem(), pipeAddr(id).String()
			ln, err := h.listen(id)
			must(t, errors.Join(err, ln.Close(), disks[id].MkdirAll("/data"), disks[id].SyncDir("/")))
		}
		for id := int32(1); id <= n; id++ {
			h.start(id)
		}
		pass(time.Second)
		f(t, h)
	})
}

// pass advances fake time, and lets all goroutines come to rest.
func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

const moment = 20 * time.Millisecond

// lead opens a replica on each host and returns the first, which leads and has committed "a" at index 3 of term 2.
func (h *hosts) lead(changes ...func(*GroupConfig)) *Group {
	h.t.Helper()
	initial := []uint64{10, 20, 30, 40}[:len(h.up)]
	for _, replica := range initial {
		l, id := new(list), int32(replica/10)
		cfg := GroupConfig{Replica: replica, Initial: initial, StateMachine: l, Membership: l}
		for _, change := range changes {
			change(&cfg)
		}
		g, err := h.up[id].OpenGroup(cfg)
		must(h.t, err)
		h.lists[id], h.group[id] = l, g
	}
	if h.stepped {
		h.group[1].stand(0)
	}
	h.propose("a")
	pass(moment)
	equal(h.t, h.group[1].Status(), Status{10, 2, true})
	return h.group[1]
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// equal compares by printed form, so that untyped constants fit any type.
func equal(t *testing.T, got, want any) {
	t.Helper()
	if g, w := fmt.Sprint(got), fmt.Sprint(want); g != w {
		t.Errorf("got %s, want %s", g, w)
	}
}

func fails(t *testing.T, errs ...error) {
	t.Helper()
	if i := slices.Index(errs, nil); i >= 0 {
		t.Errorf("call %d has succeeded", i+1)
	}
}

func errOf[T any](_ T, err error) error { return err }

func tuple(values ...any) []any { return values }

func message(fields ...uint64) (b []byte) {
	for _, v := range fields {
		b = binary.BigEndian.AppendUint64(b, v)
	}
	return b
}
