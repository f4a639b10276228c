package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/controller"
	"github.com/raftsman/raftsman/internal/storage/identity"
	"github.com/raftsman/raftsman/internal/storage/manifest"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/storage/wal"
	"github.com/raftsman/raftsman/pkg/replication"
)

// A node whose own log is damaged can't say which votes and records it has lost, so
// its replicas must never vote again. If the others have all of it, the node puts
// everything aside and goes on as one whose disk was emptied (docs/adr/0027).

const (
	// rebuildSure is for how long, without a break, the others must have all of it. A
	// replica that is in sync had all of the leader's log at most inSyncLag ago: after
	// that this node was down already, and nothing was acknowledged without the others.
	rebuildSure = inSyncLag + lagPause + time.Second

	rebuildPause = 500 * time.Millisecond

	keptPrefix = "damaged-"
	movingFile = "rebuilding.json"
)

// rebuildable says whether an error is damage for which a node can be rebuilt, and so is
// what the disk can't read. What a newer version wrote is none.
func rebuildable(err error) bool {
	var (
		inWAL      *wal.DamageError
		inManifest *manifest.DamageError
		inFile     *vfs.DamageError
	)
	return errors.As(err, &inWAL) && !inWAL.Newer || errors.As(err, &inManifest) || errors.As(err, &inFile) || vfs.Unreadable(err)
}

// openOrRebuild opens the stores; if they are damaged and the others have all that
// was in them, it begins with empty ones.
func (n *Node) openOrRebuild(ctx context.Context) error {
	damage := n.openStores(!n.cfg.RefuseDamage)
	if damage == nil || !rebuildable(damage) {
		return damage
	}
	if n.cfg.RefuseDamage {
		return fmt.Errorf("%w (it does not rebuild itself: --rebuild-damaged is off)", damage)
	}
	n.log.Warn("this node's own log is damaged; it asks whether the others have all that is in it", "err", damage)
	if err := n.spared(ctx); errors.Is(damage, replication.ErrManifestLost) && err != nil && ctx.Err() == nil {
		n.log.Error("a replica has lost its manifest and can't be opened; the node does not rebuild itself, and goes on with the others", "err", damage, "because", err)
		return n.openStores(false)
	} else if err != nil {
		return fmt.Errorf("%w (it does not rebuild itself: %w)", damage, err)
	}
	into, err := n.dir.setAside(n.now())
	if err != nil {
		return errors.Join(damage, fmt.Errorf("set the damaged data aside: %w", err))
	}
	n.log.Error("this node's log is damaged, and the others have all that was in it: its data was set aside, and its replicas are rebuilt from theirs; look at the disk, and remove the directory when you have looked at it",
		"err", damage, "kept", into, "incarnation", n.dir.id.Incarnation)
	return n.openStores(false)
}

// spared waits until the others have had all that is here for long enough.
func (n *Node) spared(ctx context.Context) error {
	begun := time.Now()
	var since time.Time // they have it
	var terms map[cluster.TopicPartition]uint64
	var said string
	for {
		err := n.sparedNow(ctx)
		newest := termsOf(n.store.View(), n.ID())
		if err == nil && !since.IsZero() && rose(terms, newest) { // a new leader takes the former one's word for who is in sync
			err = errors.New("a partition has another leader than a moment ago")
		}
		terms = newest
		if err != nil && err.Error() != said {
			said = err.Error()
			n.log.Info("it waits: the others don't have all of it for certain", "because", err)
		}
		switch now := time.Now(); {
		case err != nil && now.Sub(begun) > n.cfg.RebuildTimeout:
			return err
		case err != nil:
			since = time.Time{}
		case since.IsZero():
			since = now
		case now.Sub(since) >= rebuildSure:
			return n.roomToRebuild()
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(rebuildPause):
		}
	}
}

// termsOf are the terms of the leaders of a node's partitions.
func termsOf(v *cluster.View, node int32) map[cluster.TopicPartition]uint64 {
	terms := make(map[cluster.TopicPartition]uint64)
	on := func(r cluster.Replica) bool { return r.Node == node }
	for tp, a := range v.Assignments {
		if !slices.ContainsFunc(a.Replicas, on) && !slices.ContainsFunc(a.Former, on) {
			continue
		}
		for _, s := range v.Status {
			terms[tp] = max(terms[tp], s.Leads[tp.Topic][tp.Partition])
		}
	}
	return terms
}

// rose says whether a partition has a later term than it had.
func rose(old, now map[cluster.TopicPartition]uint64) bool {
	for tp, term := range old {
		if now[tp] > term {
			return true
		}
	}
	return false
}

// sparedNow asks etcd's view, and each node that counts whether it is there.
func (n *Node) sparedNow(ctx context.Context) error {
	v := n.store.View()
	if !n.store.Connected() || v.Source != cluster.SourceEtcd {
		return errors.New("etcd can't be asked what the others have")
	}
	from, err := controller.Without(v, n.ID())
	if err != nil {
		return err
	}
	for _, id := range from {
		if ctx.Err() == nil && !n.answers(v.Nodes[id]) {
			return fmt.Errorf("node %d does not answer", id)
		}
	}
	return nil
}

// roomToRebuild: the replicas come again beside what is kept. What an earlier damage
// has left goes first: nobody needs it, for the others have everything.
func (n *Node) roomToRebuild() error {
	useless, stays := n.useless(n.store.View())
	if stays != nil {
		n.log.Warn("what an earlier damage has left is kept", "because", stays)
	}
	free, err := n.cfg.FS.Free(n.cfg.DataDir)
	if err != nil {
		return err
	}
	need, err := treeSize(n.cfg.FS, n.dir.path("partitions"))
	if err != nil {
		return err
	}
	need += max(n.cfg.MinFreeDisk, 0)
	for _, name := range useless {
		size, err := treeSize(n.cfg.FS, n.dir.path(name))
		if err != nil {
			return err
		}
		free += uint64(size)
	}
	if uint64(need) > free {
		return fmt.Errorf("%d bytes are free, and its replicas would need %d beside what is kept of the damaged ones", free, need)
	}
	return n.removeKept(useless)
}

// useless lists what earlier damage has left and the others have too, and says why the
// rest stays. Only replicas of groups that were given up may be the last of their kind.
func (n *Node) useless(v *cluster.View) (names []string, stays error) {
	all, stays := n.dir.kept()
	for _, name := range all {
		aside, err := n.dir.holdsAside(name)
		if err == nil && (aside || n.dir.holdsGivenUp(v, name)) {
			err = errors.New("replicas in it belong to partitions that had lost a majority, and may hold records that nobody else has")
		}
		if err != nil {
			stays = errors.Join(stays, fmt.Errorf("%s: %w", n.dir.path(name), err))
			continue
		}
		names = append(names, name)
	}
	return names, stays
}

func (n *Node) removeKept(names []string) error {
	for _, name := range names {
		if err := n.cfg.FS.RemoveAll(n.dir.path(name)); err != nil {
			return err
		}
		n.log.Warn("removed what an earlier damage had left", "dir", n.dir.path(name))
	}
	return nil
}

// holdsAside says whether replicas are in a directory of kept data that had been set
// aside before (setaside.go).
func (d *dataDir) holdsAside(name string) (bool, error) {
	names, err := d.fs.List(d.path(name, "partitions"))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return slices.ContainsFunc(names, func(n string) bool { return strings.HasSuffix(n, asideSuffix) }), err
}

// holdsGivenUp says whether replicas in a directory of kept data would have been set aside,
// had they been opened again, or a partition has begun anew since it was made.
func (d *dataDir) holdsGivenUp(v *cluster.View, name string) bool {
	for _, a := range v.Assignments {
		if a.Recovered == nil {
			continue
		}
		if keptName(a.Recovered.At) >= name {
			return true
		}
		for _, replica := range a.Recovered.GivenUp {
			if _, err := d.fs.Stat(d.path(name, "partitions", strconv.FormatUint(replica, 10))); !errors.Is(err, fs.ErrNotExist) {
				return true
			}
		}
	}
	return false
}

func treeSize(fsys vfs.FS, name string) (sum int64, err error) {
	info, err := fsys.Stat(name)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil || !info.IsDir() {
		return sizeOf(info), err
	}
	names, err := fsys.List(name)
	for _, child := range names {
		size, childErr := treeSize(fsys, vfs.Join(name, child))
		sum, err = sum+size, errors.Join(err, childErr)
	}
	return sum, err
}

func sizeOf(info fs.FileInfo) int64 {
	if info == nil {
		return 0
	}
	return info.Size()
}

// moving is movingFile. While it is there, the data is on its way into another
// directory: whoever opens this one ends that first.
type moving struct {
	Into string            `json:"into"`
	Next identity.Identity `json:"next"` // of the emptied directory
}

func keptName(at time.Time) string { return keptPrefix + at.UTC().Format("20060102T150405Z") }

// kept lists what was set aside before.
func (d *dataDir) kept() ([]string, error) {
	names, err := d.fs.List(d.dir)
	return slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, keptPrefix) }), err
}

// setAside moves all that belongs to this incarnation into a directory of its own, and
// begins another incarnation of the same node. After a crash at any point the next
// openDataDir completes it.
func (d *dataDir) setAside(now time.Time) (into string, err error) {
	next := identity.Identity{ClusterID: d.id.ClusterID, NodeID: d.id.NodeID, Incarnation: uuid.NewString()}
	m := moving{Into: keptName(now), Next: next}
	buf, err := json.Marshal(m)
	if err != nil {
		return "", err
	}
	if err := vfs.WriteSealed(d.fs, d.path(movingFile), buf); err != nil {
		return "", err
	}
	return d.path(m.Into), d.endMove()
}

// endMove completes setAside, if it was begun.
func (d *dataDir) endMove() error {
	buf, err := vfs.ReadSealed(d.fs, d.path(movingFile), 1<<12)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	var m moving
	if err == nil {
		err = json.Unmarshal(buf, &m)
	}
	if err == nil && !strings.HasPrefix(m.Into, keptPrefix) {
		err = errors.New("it names no directory")
	}
	if err != nil {
		return fmt.Errorf("%s: %w; its damaged data was being set aside: start with an empty directory", d.path(movingFile), err)
	}
	if id, ok, err := identity.Load(d.fs, d.dir); err != nil || !ok || id != m.Next {
		if err := d.move(m.Into); err != nil {
			return err
		}
		if err := identity.Save(d.fs, d.dir, m.Next); err != nil {
			return err
		}
	}
	if err := d.fs.Remove(d.path(movingFile)); err != nil {
		return err
	}
	d.id, d.set = m.Next, true
	return d.fs.SyncDir(d.dir)
}

// move moves the identity first: without it the stores are refused, by an older
// version too.
func (d *dataDir) move(into string) error {
	if err := d.fs.MkdirAll(d.path(into)); err != nil {
		return err
	}
	for _, name := range append([]string{"identity.json", "initialized", producerFile, "wal", "boltdb"}, storeDirs...) {
		if err := d.fs.Rename(d.path(name), d.path(into, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if name != "identity.json" {
			continue
		}
		if err := d.fs.SyncDir(d.dir); err != nil {
			return err
		}
	}
	return errors.Join(d.fs.SyncDir(d.path(into)), d.fs.SyncDir(d.dir))
}
