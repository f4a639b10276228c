package shareddir

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftsman/raftsman/internal/storage/identity"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

// withNodes returns a directory in which nodes 1 to count have the subdirectories 1 to count.
func withNodes(t *testing.T, count int32) Dir {
	d := Dir{FS: vfs.NewMem(), Path: "/data"}
	for node := int32(1); node <= count; node++ {
		dir := fmt.Sprint("/data/", node)
		expect.NoError(t, d.FS.MkdirAll(dir), identity.Save(d.FS, dir, identity.Identity{ClusterID: "c", NodeID: node, Incarnation: "i"}))
	}
	return d
}

// saveView writes the view.json of a node.
func saveView(t *testing.T, d Dir, node int32, revision int, holders, decommissioned []int) {
	values := map[string]string{"meta": `{"cluster_id":"c","epoch":1,"format":1}`}
	for partition, holder := range holders {
		values[fmt.Sprint("assignments/t/", partition)] = fmt.Sprintf(
			`{"topic_id":"11111111-1111-4111-8111-111111111111","replicas":[{"node":%d,"id":%[1]d,"incarnation":"i"}],"epoch":1,"generation":1}`, holder)
	}
	for _, id := range decommissioned {
		values[fmt.Sprint("config/nodes/", id)] = `{"state":"decommissioned"}`
	}
	var keys []map[string]any
	for key, value := range values {
		keys = append(keys, map[string]any{"key": key, "value": json.RawMessage(value), "create_revision": 1, "mod_revision": 1})
	}
	view, err := json.Marshal(map[string]any{"format": 1, "base": "/raftsman/default/", "etcd_cluster_id": "1", "revision": revision, "keys": keys})
	expect.NoError(t, err, vfs.WriteSealed(d.FS, fmt.Sprintf("/data/%d/view.json", node), view))
}

func claim(t *testing.T, d Dir) *Claim {
	t.Helper()
	c, err := d.Claim(t.Context(), "")
	expect.NoError(t, err)
	return c
}

// names returns the subdirectories that count processes get, one after the other.
func names(t *testing.T, d Dir, count int) string {
	var taken []string
	for range count {
		taken = append(taken, path.Base(claim(t, d).Path))
	}
	return strings.Join(taken, " ")
}

func TestTheMostNeededNodeRunsFirst(t *testing.T) {
	f := func(holders, decommissioned []int, want string) {
		t.Helper()
		d := withNodes(t, 4)
		saveView(t, d, 1, 10, []int{1}, nil) // node 1 has been down since
		saveView(t, d, 3, 20, holders, decommissioned)
		expect.That(names(t, d, 5)).Is(t, want)
	}
	f(nil, nil, "1 2 3 4 5")
	f([]int{3, 4}, nil, "3 4 1 2 5")
	f([]int{2, 3, 4}, []int{1}, "2 3 4 5 6")
	f([]int{1, 3}, []int{1, 2}, "1 3 4 5 6") // node 1 still has records to hand over
}

func TestUnusedAndCorruptSubdirectories(t *testing.T) {
	d := withNodes(t, 3)
	expect.NoError(t, d.FS.Remove("/data/1/identity.json"), vfs.WriteFileAtomic(d.FS, "/data/3/identity.json", []byte("?")))
	expect.NoError(t, vfs.WriteFileAtomic(d.FS, "/data/2/view.json", []byte("?")))
	expect.That(names(t, d, 4)).Is(t, "2 3 1 4")
}

func TestCopiesOfANode(t *testing.T) {
	d := withNodes(t, 2)
	copyTo := func(dir string) {
		expect.NoError(t, d.FS.MkdirAll(dir), identity.Save(d.FS, dir, identity.Identity{ClusterID: "c", NodeID: 1, Incarnation: "i"}))
	}
	copyTo("/data/1.bak")
	expect.NoError(t, d.FS.MkdirAll("/data/lost+found"), d.Check())
	expect.That(names(t, d, 3)).Is(t, "1 2 3")
	copyTo("/data/node-1")
	expect.That(strings.Contains(fmt.Sprint(d.Check()), "/data/1 and /data/node-1 both hold node 1")).Is(t, true)
}

func TestANodeKeepsItsAddress(t *testing.T) {
	f := func(peer string, holders []int, want string) {
		t.Helper()
		d := withNodes(t, 3)
		saveView(t, d, 1, 10, holders, nil)
		const older = `{"nodes":[{"node":2,"peer":"c:7070","started":"2027-01-01T00:00:00Z"}]}`
		const newer = `{"nodes":[{"node":2,"peer":"b:7070","started":"2027-01-02T00:00:00Z"},{"node":3,"peer":"c:7070","started":"2027-01-02T00:00:00Z"}]}`
		expect.NoError(t, vfs.WriteSealed(d.FS, "/data/1/peers.json", []byte(newer)), vfs.WriteSealed(d.FS, "/data/3/peers.json", []byte(older)))
		c, err := d.Claim(t.Context(), peer)
		expect.NoError(t, err)
		expect.That(path.Base(c.Path)).Is(t, want)
	}
	f("b:7070", []int{1, 2, 3}, "2")
	f("c:7070", []int{1, 2, 3}, "3")
	f("new:7070", []int{1, 2, 3}, "1")
	f("c:7070", []int{2}, "2") // replicas count for more
}

func TestARestartMakesNoNewNode(t *testing.T) {
	d := withNodes(t, 3)
	var wg sync.WaitGroup
	for range 3 {
		wg.Go(func() {
			for range 20 {
				c, err := d.Claim(t.Context(), "")
				if err != nil || !slices.Contains([]string{"/data/1", "/data/2", "/data/3"}, c.Path) {
					t.Errorf("took %v: %v", c, err)
					return
				}
				_, _, err = c.look(t.Context())
				if err != nil || c.Close() != nil {
					t.Errorf("cannot look around and release %s: %v", c.Path, err)
				}
			}
		})
	}
	wg.Wait()
}

func TestCheck(t *testing.T) {
	d := withNodes(t, 1)
	expect.NoError(t, d.Check())
	expect.That(strings.Contains(fmt.Sprint(Dir{FS: d.FS, Path: "/data/1"}.Check()), "itself the data directory of node 1")).Is(t, true)
	expect.NoError(t, vfs.WriteFileAtomic(d.FS, "/data/copying", []byte("unfinished")))
	expect.That(strings.Contains(fmt.Sprint(d.Check()), "incomplete")).Is(t, true)
	expect.NoError(t, vfs.WriteFileAtomic(d.FS, "/data/copying", nil), d.Check())
}

func TestWatch(t *testing.T) {
	// Node 1 runs, and node 2 does not.
	f := func(holders, decommissioned []int, wantWarnings int, want error) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			d := withNodes(t, 2)
			c := claim(t, d)
			saveView(t, d, 1, 10, holders, decommissioned)
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			var log bytes.Buffer
			err := c.Watch(ctx, slog.New(slog.NewTextHandler(&log, nil)))
			expect.That(strings.Count(log.String(), "nodes=[2]"), err).Is(t, wantWarnings, want)
		})
	}
	f([]int{1, 2}, nil, 1, nil)
	f([]int{1}, []int{2}, 0, nil)
	f([]int{1, 2}, []int{1}, 1, nil)
	f(nil, []int{1}, 0, nil)
	f([]int{2}, []int{1}, 0, ErrNeededElsewhere)
}
