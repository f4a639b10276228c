package nodehealth

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/kafka"
	"github.com/raftsman/raftsman/internal/metricset"
	"github.com/raftsman/raftsman/internal/pace"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/storage/datadir"
)

// space watches what is left of the data directory's file system. Below
// Config.MinFreeDisk the node takes no more records from clients, long before
// the write-ahead log itself is short of space: it goes on to vote, to follow
// and to serve reads, and retention can make room.
type space struct {
	free      atomic.Int64
	full      atomic.Bool
	fullNodes atomic.Pointer[[]int32] // according to etcd; nil if there are none
	written   chan struct{}           // signals writes close to the threshold

	scarce      atomic.Bool             // see Options.Headroom
	scarceNodes atomic.Pointer[[]int32] // according to the peers' reports
}

const (
	spaceCheck = time.Second
	// Within closeToFull bytes of the threshold, clients could fill the disk between two checks. Their writes
	// then cause a check every busySpaceCheck.
	closeToFull    = 1 << 30
	busySpaceCheck = 10 * time.Millisecond
)

// ErrDiskFull is what clients get: they look for another leader and try again.
var ErrDiskFull = kafka.Errorf(kerr.KafkaStorageError, "the node's disk is nearly full and takes no more records; try again")

// check returns whether full has changed. It recovers a quarter above the
// threshold, so that it does not flap.
func (s *space) check(free uint64, least int64) (changed bool) {
	s.free.Store(int64(min(free, 1<<62)))
	switch full := s.full.Load(); {
	case !full && s.free.Load() < least:
		s.full.Store(true)
		return true
	case full && s.free.Load() >= least+least/4:
		s.full.Store(false)
		return true
	}
	return false
}

// room is cluster.Node.Room.
func (s *space) room(least int64) int64 {
	free := s.free.Load()
	if free == 0 {
		return 0
	}
	return cluster.Round(max(free-max(least, 0), 1))
}

// watchSpace checks the space until ctx ends.
func (m *Monitor) watchSpace(ctx context.Context) {
	tick := time.NewTicker(spaceCheck)
	defer tick.Stop()
	for {
		m.checkSpace()
		m.findFullNodes()
		select {
		case <-ctx.Done():
			return
		case <-m.space.written:
			_ = pace.Sleep(ctx, busySpaceCheck) // the loop looks at ctx
		case <-tick.C:
			m.findScarceNodes()
			if m.Full() {
				m.Reclaim()
			}
		}
	}
}

func (m *Monitor) checkSpace() {
	free, err := m.FS.Free(m.DataDir)
	if err != nil {
		m.Logger.Debug("free space can't be seen", "dir", m.DataDir, "err", err)
		return
	}
	wasFull := m.Full()
	if m.WALDir != "" {
		m.checkWALSpace()
	}
	changed := m.space.check(free, m.MinFreeDisk)
	m.space.scarce.Store(m.FreeBytes()-m.Headroom < max(m.MinFreeDisk, 0))
	m.Host.SetTight(m.Full())
	if m.EtcdState != nil && free < datadir.EtcdFree {
		m.Host.ReleaseReserve()
	}
	if changed && m.space.full.Load() {
		m.Logger.Error("the disk is nearly full; refusing records", "do", health.SpaceRemedy(m.Store.View()),
			"dir", m.DataDir, "free_bytes", free, "min_free_disk", m.MinFreeDisk)
	} else if changed && !m.Full() {
		m.Logger.Info("the disk has space again; accepting records", "dir", m.DataDir, "free_bytes", free)
	}
	if full := m.Full(); full != wasFull {
		m.OnFull(full)
	}
}

// findFullNodes notes which other nodes are full. Without etcd none counts as full, because its recovery would go unseen.
func (m *Monitor) findFullNodes() {
	var full []int32
	for id, n := range m.Store.View().Nodes {
		if n.State == cluster.StateFull && id != m.Self && !m.Conditions()[id].AmpleSpace {
			full = append(full, id)
		}
	}
	if len(full) > 0 && m.Store.Connected() {
		m.space.fullNodes.Store(&full)
	} else {
		m.space.fullNodes.Store(nil)
	}
}

func (m *Monitor) findScarceNodes() {
	var scarce []int32
	for id, c := range m.slow.conditions(time.Now()) {
		if c.ScarceSpace {
			scarce = append(scarce, id)
		}
	}
	m.space.scarceNodes.Store(&scarce)
}

// Space describes the disks of a partition's replicas to its leader here, before a write. It does not block.
func (m *Monitor) Space(topic string, index int32) partition.Space {
	full, free := m.Full(), m.FreeBytes()
	if m.MinFreeDisk > 0 && free-m.MinFreeDisk < closeToFull {
		select {
		case m.space.written <- struct{}{}:
		default:
		}
	}
	s := partition.Space{Scarce: m.space.scarce.Load(), Low: full, Exhausted: full && free < m.RecoveryFree}
	replicas := func() []cluster.Replica {
		return m.Store.View().Assignments.Get(cluster.TopicPartition{Topic: topic, Partition: index}).Replicas
	}
	if others := m.space.scarceNodes.Load(); !s.Scarce && others != nil && len(*others) > 0 {
		s.Scarce, _ = onFullNodes(replicas(), *others)
	}
	if others := m.space.fullNodes.Load(); others != nil {
		some, half := onFullNodes(replicas(), *others)
		s.Low, s.NoMajority = full || some, half
	}
	return s
}

// onFullNodes reports whether any, and whether at least half, of the replicas are on the full nodes.
func onFullNodes(replicas []cluster.Replica, full []int32) (some, half bool) {
	count := 0
	for _, r := range replicas {
		if slices.Contains(full, r.Node) {
			count++
		}
	}
	return count > 0, count > 0 && 2*count >= len(replicas)
}

// SpaceError says why the node is not ready, or nil.
func (m *Monitor) SpaceError() error {
	if m.walSpace.full.Load() {
		return fmt.Errorf("the disk of --wal-dir is nearly full: %d bytes are free, and the log needs %d", m.walFreeBytes(), m.MinFreeWAL)
	}
	if !m.space.full.Load() {
		return nil
	}
	return fmt.Errorf("the disk is nearly full: %d bytes are free, --min-free-disk is %d", m.space.free.Load(), m.MinFreeDisk)
}

// registerSpace adds the metrics of the disk.
func (m *Monitor) registerSpace() error {
	gauges := []prometheus.Collector{
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "raftsman_disk_free_bytes", Help: "Bytes free in the file system of the data directory."},
			func() float64 { return float64(m.space.free.Load()) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "raftsman_disk_wal_free_bytes", Help: "Bytes free in the file system of the write-ahead log."},
			func() float64 { return float64(m.walFreeBytes()) }),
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
