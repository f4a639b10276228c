package nodehealth

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/kafka"
	"github.com/raftsman/raftsman/internal/metricset"
)

// space watches what is left of the data directory's file system. Below
// Config.MinFreeDisk the node takes no more records from clients, long before
// the write-ahead log itself is short of space: it goes on to vote, to follow
// and to serve reads, and retention can make room.
type space struct {
	free atomic.Int64
	full atomic.Bool
}

const spaceCheck = time.Second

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
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

func (m *Monitor) checkSpace() {
	free, err := m.FS.Free(m.DataDir)
	if err != nil {
		m.Logger.Debug("free space can't be seen", "dir", m.DataDir, "err", err)
		return
	}
	changed := m.space.check(free, m.MinFreeDisk)
	m.Host.SetTight(m.space.full.Load())
	if m.space.full.Load() {
		defer m.Reclaim()
	}
	if !changed {
		return
	}
	if m.space.full.Load() {
		m.Logger.Error("the disk is nearly full; refusing records", "do", "free some space, or shorten the topics' retention",
			"dir", m.DataDir, "free_bytes", free, "min_free_disk", m.MinFreeDisk)
	} else {
		m.Logger.Info("the disk has space again; accepting records", "dir", m.DataDir, "free_bytes", free)
	}
	m.OnFull(m.space.full.Load())
}

// SpaceError says why the node is not ready, or nil.
func (m *Monitor) SpaceError() error {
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
			Name: "raftsman_disk_full", Help: "1 while less than --min-free-disk is free and no records are taken."},
			func() float64 {
				if m.space.full.Load() {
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
