package node

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/kafka"
)

// space watches what is left of the data directory's file system. Below
// Config.MinFreeDisk the node takes no more records from clients, long before
// the write-ahead log itself is short of space: it goes on to vote, to follow
// and to serve reads, and retention can make room.
type space struct {
	free atomic.Int64
	full atomic.Bool
	told string // why freeKept leaves something
}

const spaceCheck = time.Second

// errDiskFull is what clients get: they look for another leader and try again.
var errDiskFull = kafka.Errorf(kerr.KafkaStorageError, "the node's disk is nearly full and takes no more records; try again")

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
	return rounded(max(free-max(least, 0), 1))
}

// watchSpace checks the space until ctx ends.
func (n *Node) watchSpace(ctx context.Context) {
	tick := time.NewTicker(spaceCheck)
	defer tick.Stop()
	for {
		n.checkSpace()
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

func (n *Node) checkSpace() {
	free, err := n.cfg.FS.Free(n.cfg.DataDir)
	if err != nil {
		n.log.Debug("free space can't be seen", "dir", n.cfg.DataDir, "err", err)
		return
	}
	changed := n.space.check(free, n.cfg.MinFreeDisk)
	n.host.SetTight(n.space.full.Load())
	if n.space.full.Load() {
		defer n.freeKept()
	}
	if !changed {
		return
	}
	if n.space.full.Load() {
		n.log.Error("the disk is nearly full: this node takes no more records until there is space; make room, or shorten the topics' retention",
			"dir", n.cfg.DataDir, "free_bytes", free, "min_free_disk", n.cfg.MinFreeDisk)
	} else {
		n.log.Info("there is space again: this node takes records", "dir", n.cfg.DataDir, "free_bytes", free)
	}
	n.setShedding(shedFull, n.space.full.Load())
}

// freeKept removes what earlier rebuilds have left, for the disk is full. It does not wait
// for the rebuilt replicas to be whole: they may wait for that very space.
func (n *Node) freeKept() {
	useless, stays := n.useless(n.store.View())
	if len(useless) > 0 {
		err := errors.New("etcd can't be asked whether a partition needs it")
		if n.store.Connected() {
			err = inMajority(operator{n}.snapshot(n.alive))
		}
		if err == nil {
			err = n.removeKept(useless)
		}
		stays = errors.Join(stays, err)
	}
	if stays != nil && stays.Error() != n.space.told {
		n.space.told = stays.Error()
		n.log.Warn("the disk is nearly full, and what an earlier damage has left stays on it; remove it yourself if you don't need it", "because", stays)
	}
}

// inMajority says which partition is not in sync on most of its replicas, or nothing.
// Without such a one nobody needs an older copy of any.
func inMajority(s health.Snapshot) error {
	if s.View.Source != cluster.SourceEtcd || s.View.Frozen != "" {
		return errors.New("etcd does not say for certain what the partitions are")
	}
	for _, p := range s.Partitions {
		if s.View.IsBroken(p.TP()) || 2*len(p.InSync) <= len(p.Replicas) && len(p.Replicas) > 0 {
			return fmt.Errorf("%s may need it: only %d of its %d replicas are in sync", p.TP(), len(p.InSync), len(p.Replicas))
		}
	}
	return nil
}

// spaceError says why the node is not ready, or nil.
func (n *Node) spaceError() error {
	if !n.space.full.Load() {
		return nil
	}
	return fmt.Errorf("the disk is nearly full: %d bytes are free, --min-free-disk is %d", n.space.free.Load(), n.cfg.MinFreeDisk)
}

// registerSpace adds the metrics of the disk.
func (n *Node) registerSpace() error {
	gauges := []prometheus.Collector{
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "raftsman_disk_free_bytes", Help: "Bytes free in the file system of the data directory."},
			func() float64 { return float64(n.space.free.Load()) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "raftsman_disk_full", Help: "1 while less than --min-free-disk is free and no records are taken."},
			func() float64 {
				if n.space.full.Load() {
					return 1
				}
				return 0
			}),
	}
	for i, g := range gauges {
		if err := n.cfg.Registerer.Register(g); err != nil {
			return fmt.Errorf("register metrics of the disk: %w", err)
		}
		n.onClose("metrics of the disk", func() error { n.cfg.Registerer.Unregister(gauges[i]); return nil })
	}
	return nil
}
