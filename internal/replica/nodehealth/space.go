package nodehealth

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftsman/raftsman/internal/base/metricset"
	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/bootstrap/datadir"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/storage/diskspace"
	"github.com/raftsman/raftsman/internal/storage/iosched"
	"github.com/raftsman/raftsman/pkg/replication"
)

const (
	// The disks are measured every spaceCheck, and within busySpaceCheck when the ledger asks for it.
	spaceCheck, busySpaceCheck = time.Second, 10 * time.Millisecond
	// A follower that lags by more than followsWithin does not count as one with room.
	followsWithin = 5 * time.Second
	// A record in flight is stored twice, and other leaders have some too.
	inFlightShare = 6
)

// ErrDiskFull is the reason that writers are given while Monitor.Full is true.
var ErrDiskFull = errors.New("the node's disk is nearly full and takes no more records; try again")

// Disks holds a node's ledgers and what it knows of its peers' ledgers. It implements replication.Space.
type Disks struct {
	Self      int32
	Data, WAL *diskspace.Ledger // WAL is nil without --wal-dir

	scheduler iosched.Scheduler
	short     atomic.Pointer[map[int32]health.Space] // the nodes whose space is not ample; nil if there are none
}

// Scheduler returns the scheduler of the node's background work. The replication host runs it.
func (d *Disks) Scheduler() *iosched.Scheduler { return &d.scheduler }

func (d *Disks) of(node int32) health.Space {
	if short := d.short.Load(); short != nil {
		return (*short)[node]
	}
	return health.Space{}
}

// Critical implements replication.Space.
func (d *Disks) Critical(node int32) bool { return d.of(node).Level >= diskspace.Critical }

// Owe implements replication.Space.
func (d *Disks) Owe(bytes int64) { d.Data.Owe(bytes) }

// Spend implements replication.Space. The log leaves what is promised: only written segments let it shrink.
func (d *Disks) Spend(bytes int64, write func() error) error {
	l := cmp.Or(d.WAL, d.Data)
	if s := l.State(); s.Level >= diskspace.Full && s.Available-l.Floor < bytes {
		return diskspace.ErrPromised
	}
	return l.Spend(bytes, write)
}

// pause is how long a measurement may wait: at 1 GB/s, writers take an eighth of any node's spare bytes in it.
func (d *Disks) pause() time.Duration {
	pause := busySpaceCheck
	if short := d.short.Load(); short != nil {
		for _, s := range *short {
			if s.Level < diskspace.Critical && s.Spare > 0 {
				pause = min(pause, time.Duration(s.Spare/8))
			}
		}
	}
	return pause
}

// watchSpace checks the space until ctx ends.
func (m *Monitor) watchSpace(ctx context.Context) {
	tick := time.NewTicker(spaceCheck)
	defer tick.Stop()
	var reported health.Space
	for {
		own := m.checkSpace()
		m.collectSpace(own)
		if own.Level != reported.Level || own.Spare < reported.Spare/4*3 {
			reported = own
			notify(m.reportNow)
		}
		reported.Spare = max(reported.Spare, own.Spare)
		select {
		case <-ctx.Done():
			return
		case <-m.Disks.Data.Due:
			_ = pace.Sleep(ctx, m.Disks.pause()) // the loop looks at ctx
		case <-tick.C:
			if m.Full() {
				m.Reclaim()
			}
		}
	}
}

func notify(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// checkSpace measures this node's volumes, and acts on the result.
func (m *Monitor) checkSpace() health.Space {
	data, wal := m.Disks.Data.Measure(), m.Disks.WAL.Measure()
	err := m.SpaceError()
	m.Host.SetTight(err != nil)
	if data.Starved || wal.Level >= diskspace.Full || m.EtcdState != nil && data.Free < datadir.EtcdFree {
		m.Host.ReleaseReserve()
	}
	if full := err != nil; m.full.Swap(full) != full {
		if full {
			m.Logger.Error("refusing records", "err", err, "do", health.SpaceRemedy(m.Store.View()))
		} else {
			m.Logger.Info("the disk has space again; accepting records", "dir", m.DataDir, "free_bytes", data.Free)
		}
		m.OnFull(full)
	}
	spare := max(data.Available-m.Disks.Data.Below[diskspace.Critical], 0)
	return health.Space{Level: max(data.Level, wal.Level), Spare: spare, FewInodes: data.FewInodes || wal.FewInodes}
}

// collectSpace notes which nodes are short of space. etcd speaks for a peer that has not reported, but only
// while it is reachable: otherwise the peer's recovery would go unseen.
func (m *Monitor) collectSpace(own health.Space) {
	short, reports := map[int32]health.Space{m.Self: own}, m.slow.conditions(time.Now())
	for _, id := range m.Peers.Peers() {
		switch c := reports[id]; {
		case c.Space != nil:
			short[id] = *c.Space
		case m.Store.View().Nodes[id].State == cluster.StateFull && m.Store.Connected():
			short[id] = health.Space{Level: diskspace.Low}
		}
		if short[id].Level < m.Disks.of(id).Level {
			m.Host.RetryFollowers()
		}
	}
	maps.DeleteFunc(short, func(_ int32, s health.Space) bool { return s.Level == diskspace.Ample })
	if len(short) == 0 {
		m.Disks.short.Store(nil)
	} else {
		m.Disks.short.Store(&short)
	}
}

// InFlight adds to the bytes of records that the leaders here have accepted and not applied yet.
func (m *Monitor) InFlight(bytes int) { m.inFlight.Add(int64(bytes)) }

// Space describes the disks of a raft group's voters to its leader here, before a write. It does not block.
func (m *Monitor) Space(g *replication.Group) partition.Space { return m.space(g, 0) }

// Congested reports whether a raft group has room for more records only after those in flight are stored.
func (m *Monitor) Congested(g *replication.Group) bool {
	return m.space(g, m.inFlight.Load()).NoMajority && !m.Full() && !m.Space(g).NoMajority
}

func (m *Monitor) space(g *replication.Group, inFlight int64) partition.Space {
	if m.Disks.short.Load() == nil || g == nil {
		return partition.Space{}
	}
	voters, _ := g.Members()
	replicas := make([]cluster.Replica, 0, 5)
	for _, id := range voters {
		node, _ := m.Peers.NodeOf(id)
		replicas = append(replicas, cluster.Replica{ID: id, Node: node})
	}
	return m.Disks.judge(replicas, inFlight, func() []uint64 { return g.InSync(followsWithin, func(uint64) bool { return true }) })
}

// judge is Monitor.Space. inSync returns nil unless this node leads.
func (d *Disks) judge(replicas []cluster.Replica, inFlight int64, inSync func() []uint64) partition.Space {
	hasRoom := func(s health.Space) bool {
		return s.Level == diskspace.Ample || s.Level < diskspace.Low && inFlight <= s.Spare/inFlightShare
	}
	own := d.of(d.Self)
	worst, allHaveRoom := own.Level, hasRoom(own)
	for _, r := range replicas {
		worst, allHaveRoom = max(worst, d.of(r.Node).Level), allHaveRoom && hasRoom(d.of(r.Node))
	}
	s := partition.Space{Scarce: worst >= diskspace.Scarce, Low: worst >= diskspace.Low || own.Level >= diskspace.Full}
	if allHaveRoom {
		return s
	}
	if following := inSync(); following != nil {
		noMajority := func(ok func(health.Space) bool) bool {
			short, absent := 0, 0
			for _, r := range replicas {
				if !ok(d.of(r.Node)) {
					short++
				} else if !slices.Contains(following, r.ID) {
					absent++
				}
			}
			return !ok(own) || short > 0 && 2*(short+absent) >= len(replicas)
		}
		s.NoMajority = noMajority(hasRoom)
		s.Exhausted = noMajority(func(s health.Space) bool { return s.Level < diskspace.Exhausted })
	}
	return s
}

// SpaceError says why the node takes no records, or nil.
func (m *Monitor) SpaceError() error {
	switch data, wal := m.Disks.Data.State(), m.Disks.WAL.State(); {
	case data.FewInodes || wal.FewInodes:
		return errors.New("the disk is nearly full: too few inodes are free, see df -i")
	case wal.Level >= diskspace.Full:
		return fmt.Errorf("the disk of --wal-dir is nearly full: %d bytes are free, and the log needs %d; free space there, or lower --wal-size-limit", wal.Free, m.Disks.WAL.Below[diskspace.Full])
	case data.Starved:
		return fmt.Errorf("the disk is nearly full or over its quota: writes find no space, with %d bytes free", data.Free)
	case data.Level >= diskspace.Full:
		return fmt.Errorf("the disk is nearly full: %d bytes are free, --min-free-disk is %d", data.Available, m.Disks.Data.Below[diskspace.Full])
	}
	return nil
}

// registerSpace adds the metrics of the disk.
func (m *Monitor) registerSpace() error {
	gauges := []prometheus.Collector{
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "raftsman_disk_free_bytes", Help: "Bytes free in the file system of the data directory."},
			func() float64 { return float64(m.FreeBytes()) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "raftsman_disk_wal_free_bytes", Help: "Bytes free in the file system of the write-ahead log."},
			func() float64 { return float64(cmp.Or(m.Disks.WAL, m.Disks.Data).State().Free) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "raftsman_disk_full", Help: "1 while less than --min-free-disk is free, or the disk of --wal-dir is nearly full, and no records are taken."},
			func() float64 {
				if m.Full() {
					return 1
				}
				return 0
			}),
	}
	if err := metricset.Register(m.Registerer, gauges...); err != nil {
		return fmt.Errorf("register metrics of the disk: %w", err)
	}
	return nil
}
