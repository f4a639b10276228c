//go:build system

package system

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/delivery/redrive"
	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/model/share"
)

// storedRetries is a share group of jobsLog that has dropped one record, and has back-off and redrives.
type storedRetries struct {
	storedShareGroup       // a redriven record counts as released
	waiting          int64 // records in their back-off
	letters, used    int64 // dead letters that a redrive would take, and those that one has taken
}

// writeRetries adds a group that has dropped offset 0, holds 2 back beyond the end of the test, and has
// got 1 and 4 back from its dead letters. Every attempt uses a new group, as in writeShareGroups.
func (u *upgrade) writeRetries() {
	u.t.Helper()
	if !u.hasLevel7() {
		return
	}
	backoff := fmt.Sprint(beyondTheTest.Milliseconds())
	var name string
	u.eventually("a share group's failed jobs", func() error {
		name = "retriers-" + rand.Text()
		u.retryCLI(u.commands, "group", "reset", name, "--share", "--topic", jobsLog.topic, "--to", "start", "--execute")
		if err := u.acknowledge(name, map[int64]int8{0: share.Reject}, 1); err != nil {
			return err
		}
		u.retryCLI(u.commands, "group", "config", "set", name, config.DeadLetterTopic+"="+lettersTopic, config.DeadLetterCopy+"=true",
			config.ShareBackoff+"="+backoff, config.ShareBackoffMax+"="+backoff)
		return u.acknowledge(name, map[int64]int8{1: share.Reject, 2: share.Release, 3: share.Accept, 4: share.Reject}, 1)
	})
	g := storedRetries{waiting: 1, letters: 2}
	g.acks = map[int64]int8{0: share.Reject, 1: share.Reject, 2: share.Release, 3: share.Accept, 4: share.Reject}
	u.want.retries[name] = u.redrive(u.commands, name, g, 1, 4)
	if u.releasedLevel >= featurelevel.DroppedJobs { // the redrive has also returned offset 0
		u.eventually("the dropped job of "+name, func() error { return u.acknowledge(name, map[int64]int8{0: share.Accept}, 1) })
	}
	u.step("jobs are dropped, held back and redriven")
}

// redrive gives a group its new dead letters back, which must be those of some offsets.
func (u *upgrade) redrive(program, name string, g storedRetries, offsets ...int64) storedRetries {
	u.t.Helper()
	u.eventually("the dead letters of "+name, func() error { return u.compareRetries(name, g) })
	u.retryCLI(program, "group", "redrive", name, "--execute")
	g.acks, g.letters, g.used = maps.Clone(g.acks), 0, g.used+g.letters
	for _, offset := range offsets {
		g.acks[offset] = share.Release
	}
	return g
}

// finishRetries has each group get the redriven records, but not the one in its back-off. A second redrive
// must take only the new letter. Without back-off, the record must return in its second delivery.
func (u *upgrade) finishRetries() {
	u.t.Helper()
	for name, g := range u.want.retries {
		acknowledge := func(acks map[int64]int8, delivery int16) {
			g.acks = maps.Clone(g.acks)
			maps.Copy(g.acks, acks)
			u.admin("further deliveries of "+name, func(ctx context.Context, admin *kadm.Client) error {
				if u.compareProgress(ctx, admin, name, g.storedShareGroup) == nil { // only the response to the last attempt was lost
					return nil
				}
				return u.acknowledge(name, acks, delivery)
			})
		}
		acknowledge(map[int64]int8{1: share.Accept, 4: share.Accept, 5: share.Reject}, 1)
		u.retryCLI(u.current, "group", "config", "set", name, config.ShareBackoff+"=0")
		g.waiting, g.letters = 0, 1
		// An earlier fetch would get the next record, and a few such attempts would exhaust its deliveries.
		u.eventually("the end of the back-off in "+name, func() error { return u.compareRetries(name, g) })
		acknowledge(map[int64]int8{2: share.Accept}, 2)
		u.want.retries[name] = u.redrive(u.current, name, g, 5)
	}
	u.checkLevel7("after the second redrives")
	u.step("the back-off has ended, and jobs are redriven again")
}

// compareRetries compares a group's progress and counts, and which letters a redrive would take.
func (u *upgrade) compareRetries(name string, g storedRetries) error {
	program := u.Node(u.liveNodes()[0]).Args[0]
	var described struct{ Offsets []clientutil.Position }
	var planned redrive.Result
	if err := errors.Join(u.cliJSON(program, &described, "group", "describe", name), u.cliJSON(program, &planned, "group", "redrive", name)); err != nil {
		return err
	}
	of := func(topic string) (p clientutil.Position, known bool) {
		if i := slices.IndexFunc(described.Offsets, func(p clientutil.Position) bool { return p.Topic == topic }); i >= 0 {
			p = described.Offsets[i]
		}
		return p, p.Committed != nil && p.End != nil && p.Lag != nil && p.Queue != nil && p.Queue.Dropped != nil
	}
	p, known := of(jobsLog.topic)
	if !known {
		return fmt.Errorf("the progress is unknown: %+v", p)
	}
	start, finished := g.progress()
	if got, want := [...]int64{*p.Committed, *p.End - *p.Lag, p.Queue.Waiting, *p.Queue.Dropped}, [...]int64{start, finished, g.waiting, 1}; got != want {
		return fmt.Errorf("the start, and the finished, waiting and dropped records are %v, want %v", got, want)
	}
	if l := planned.Partitions; len(l) != 1 || l[0].Letters != g.letters || l[0].Earlier != g.used {
		return fmt.Errorf("a redrive finds %+v, want %d new letters and %d earlier ones", l, g.letters, g.used)
	}
	// The backup was made in the state that writeRetries leaves, in which offset 3 is finished above the start.
	if p, known = of(restoredPrefix + jobsLog.topic); g.restored > 0 && (!known || *p.Committed != g.restored || *p.End-*p.Lag != g.restored+1) {
		return fmt.Errorf("the restored progress is not start %d with one later record finished: %+v", g.restored, p)
	}
	return nil
}
