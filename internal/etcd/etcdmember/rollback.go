package etcdmember

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.uber.org/zap"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// A member whose directory is an older copy has forgotten votes and entries, and etcd
// panics if its leader notices. So before a member starts, the others are asked what they
// know of it. One that is behind is replaced like one that has lost its data.

// rolledBackDir keeps the data of the last member that was found to be rolled back or removed.
const rolledBackDir = "etcd.rolled-back"

// testimonyTimeout allows for a busy witness and several round trips. It delays a start only
// if a member listens and does not answer.
const testimonyTimeout = 3 * time.Second

// testimony is what another member knows of this one.
type testimony struct {
	removed    bool // it is no member any more; the other fields are zero
	voters     int
	clientURLs []string // where it ran last
	starts     uint64   // see Record.Starts
	match      uint64   // the last entry that it has acknowledged; only a leader knows
}

func (m *Membership) startsKey(member string) string { return m.key("starts/" + member) }

// publishStarts makes the other members witnesses of this start.
func (m *Membership) publishStarts(ctx context.Context, cli *clientv3.Client) error {
	r, _ := m.Record()
	if r.Starts == m.published {
		return nil
	}
	if _, err := cli.Put(ctx, m.startsKey(r.Member), strconv.FormatUint(r.Starts, 10)); err != nil {
		return fmt.Errorf("write %s: %w", m.startsKey(r.Member), err)
	}
	m.published = r.Starts
	return nil
}

// askOthers returns the testimonies of the members that answer soon.
func (m *Membership) askOthers(ctx context.Context, r Record) (all []testimony) {
	ctx, cancel := dial.WithTimeout(ctx, testimonyTimeout)
	defer cancel()
	var (
		asking sync.WaitGroup
		mu     sync.Mutex
	)
	for _, endpoint := range r.Endpoints {
		if m.isHere(endpoint) {
			continue
		}
		asking.Go(func() {
			if t, ok := m.ask(ctx, endpoint, r.Member); ok {
				mu.Lock()
				defer mu.Unlock()
				all = append(all, t)
			}
		})
	}
	asking.Wait()
	return all
}

func (m *Membership) ask(ctx context.Context, endpoint, name string) (t testimony, ok bool) {
	if !listens(ctx, endpoint) { // the etcd client would wait for it
		return t, false
	}
	cli, err := m.clientOf([]string{endpoint})
	if err != nil {
		return t, false
	}
	defer cli.Close()
	list, err := cli.MemberList(ctx, clientv3.WithSerializable()) // also without a majority
	if err != nil {
		return t, false
	}
	mine := find(list.Members, name, "")
	if mine == nil {
		t.removed = m.confirmsRemoval(ctx, cli, name)
		return t, t.removed
	}
	t.voters, t.clientURLs, t.match = voters(list.Members), mine.ClientURLs, m.matchOf(ctx, endpoint, mine)
	if got, err := cli.Get(ctx, m.startsKey(name), clientv3.WithSerializable()); err == nil && len(got.Kvs) > 0 {
		t.starts, _ = strconv.ParseUint(string(got.Kvs[0].Value), 10, 64) // nonsense proves nothing
	}
	return t, true
}

// confirmsRemoval reports whether an etcd with a quorum once had the member, and has it no longer.
// Another cluster's etcd at a reused address has no record of the member's random name.
func (m *Membership) confirmsRemoval(ctx context.Context, cli *clientv3.Client, name string) bool {
	known, err := cli.Get(ctx, m.key("members/"), clientv3.WithPrefix())
	if err != nil || !slices.ContainsFunc(known.Kvs, func(kv *mvccpb.KeyValue) bool { return string(kv.Value) == name }) {
		return false
	}
	list, err := cli.MemberList(ctx)
	// A new member has no name in the list until it has caught up.
	return err == nil && find(list.Members, name, m.peerURLText()) == nil
}

func listens(ctx context.Context, endpoint string) bool {
	u, err := url.Parse(endpoint)
	if err != nil {
		return false
	}
	conn, err := dial.TCP(0)(ctx, u.Host)
	return err == nil && conn.Close() == nil
}

// matchOf reads from a leader's raft status how far it has replicated to a member. It is 0
// if the endpoint does not lead or does not say.
func (m *Membership) matchOf(ctx context.Context, endpoint string, member *etcdserverpb.Member) uint64 {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.Replace(endpoint, "https://", "http://", 1)+"/debug/vars", nil) // the dialer adds TLS
	if err != nil {
		return 0
	}
	transport := dial.HTTP(m.tls.dial(nil))
	transport.DisableKeepAlives = true
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return 0
	}
	defer resp.Body.Close()
	var vars struct {
		Status struct {
			Progress map[string]struct {
				Match uint64 `json:"match"`
			} `json:"progress"`
		} `json:"raft.status"`
	}
	if json.NewDecoder(io.LimitReader(resp.Body, maxRecord)).Decode(&vars) != nil {
		return 0
	}
	return vars.Status.Progress[strconv.FormatUint(member.ID, 16)].Match
}

// lastIndex reads the end of the member's raft log.
func (d *Dir) lastIndex() (uint64, error) {
	dir := vfs.Join(d.etcd(), "member", "wal")
	snapshots, err := wal.ValidSnapshotEntries(zap.NewNop(), dir)
	if err != nil || len(snapshots) == 0 {
		return 0, fmt.Errorf("%s has no valid snapshot record: %w", dir, err)
	}
	from := snapshots[len(snapshots)-1]
	log, err := wal.OpenForRead(zap.NewNop(), dir, from)
	if err != nil {
		return 0, err
	}
	defer log.Close()
	_, _, entries, err := log.ReadAll()
	if len(entries) == 0 {
		return from.GetIndex(), err
	}
	return entries[len(entries)-1].GetIndex(), err
}

// rolledBack says what proves that the directory is an older copy, or "". With fewer than
// three voters every entry is on all of them, and none could be replaced.
func (m *Membership) rolledBack(r Record, others []testimony) string {
	for _, t := range others {
		if t.voters < wanted {
			continue
		}
		if t.starts > r.Starts {
			return fmt.Sprintf("it was restarted %d times, and its directory knows of %d", t.starts, r.Starts)
		}
		if t.match == 0 {
			continue
		}
		if last, err := m.dir.lastIndex(); err == nil && last < t.match { // etcd reports a log that it can't read
			return fmt.Sprintf("it has acknowledged entry %d, and its log ends at %d", t.match, last)
		}
	}
	return ""
}

// setAside takes the member's data out of use.
func (d *Dir) setAside() error {
	aside := vfs.Join(d.path, rolledBackDir)
	if err := d.fs.RemoveAll(aside); err != nil {
		return err
	}
	if err := d.fs.Rename(d.etcd(), aside); err != nil {
		return err
	}
	return d.fs.SyncDir(d.path)
}
