package nodehealth

import (
	"context"
	"time"

	"github.com/raftsman/raftsman/internal/base/watchdog"
)

// A disk that hangs: the write-ahead log notices by an fsync that lasts
// (replication.Host.Healthy). To the other nodes this one is lost from then on,
// and they elect leaders. raft here waits for the disk, so it can't step down,
// nor answer what was proposed; its clients are sent to the new leaders.

const (
	diskCheck = 100 * time.Millisecond // between looks while it hangs
	// suspendAfter is how long after it was noticed clients are cut off that
	// were not sent elsewhere: they ask other nodes then. A client that comes to
	// them before they have elected leaders is sent back here, and some then wait
	// for seconds.
	suspendAfter = 1500 * time.Millisecond
)

// watchDisk turns clients away while the disk hangs, and while the node has stepped aside and leads
// nothing. Some clients give up at the first node that does not know their topic, but all avoid one that is off.
func (m *Monitor) watchDisk(ctx context.Context, server kafkaServer, ledElsewhere func(topic string, index int32) bool) {
	look := time.NewTimer(0)
	defer look.Stop()
	var since time.Time // the disk hangs
	for {
		select {
		case <-ctx.Done():
			return
		case <-look.C:
		}
		m.Watchdog.Beat("disk", watchdog.Timeout)
		if left := m.Host.HealthyFor(); left > 0 {
			if !since.IsZero() {
				m.Logger.Info("the disk responds again", "after", time.Since(since).Round(time.Millisecond))
				since = time.Time{}
				m.stuck.Store(false)
				m.Changes.Notify()
			}
			if m.listing.impaired.Load() && m.Leaders.Count() == 0 {
				m.closeToClients(server)
			} else {
				m.openToClients(server)
			}
			if m.Aside(m.Self) || m.listing.closed.Load() {
				left = diskCheck // it may have to lead again
			}
			look.Reset(left)
			continue
		}
		look.Reset(diskCheck)
		if since.IsZero() {
			since = time.Now()
			m.stuck.Store(true)
			m.Changes.Notify() // sessions find their partitions anew
			m.Logger.Error("the disk hangs; this node stops responding until it recovers", "do", "check the disk", "dir", m.SlowDir())
		}
		if m.listing.closed.Load() {
			continue
		}
		asking, cancel := context.WithTimeout(ctx, diskCheck)
		m.Leaders.Query(asking, m.Host.Net())
		cancel()
		server.Divert(ledElsewhere)
		if time.Since(since) >= suspendAfter {
			m.closeToClients(server)
		}
	}
}
