package replication

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// A leader's followers get an entry while its own disk still writes it: two fsyncs
// side by side instead of one after the other (Ongaro, Consensus: Bridging Theory and
// Practice, 10.2.1). Raft counts the leader's copy at once. So that nothing comes of
// that before it is true,
//
//   - the state machine, and with it whoever waits for an answer, gets an entry when
//     it is durable here (fsm.ApplyBatch);
//   - no commit index leaves the node that is above what is durable here (durableOf, in Group.tellable);
//   - entries that change the group, or begin a term, are written before they are sent.
//
// docs/adr/0026 has the argument.

// aheadLog is a store that can be ahead of its disk.
type aheadLog interface {
	QueueLogs(logs []*raft.Log) error
	Undurable() uint64
	AwaitDurable(index uint64) error
}

// ahead is what a group needs for it. Without a store that can do it, it does nothing.
type ahead struct {
	log  aheadLog // nil: none
	raft atomic.Pointer[raft.Raft]
	cut  atomic.Bool // committed entries were not applied: the disk has failed
}

// leads says whether this replica is the leader.
func (a *ahead) leads() bool {
	r := a.raft.Load()
	return r != nil && r.State() == raft.Leader
}

// may says whether entries are this leader's own, of the kind that may be sent before
// they are durable. A follower acknowledges what it stores.
func (a *ahead) may(logs []*raft.Log) bool {
	if a.log == nil || !a.leads() {
		return false
	}
	for _, l := range logs {
		if l.Type != raft.LogCommand {
			return false
		}
	}
	return true
}

// durableOf is how much of a commit index is durable here.
func (a *ahead) durableOf(commit uint64) uint64 {
	if a.log == nil {
		return commit
	}
	if first := a.log.Undurable(); first != 0 {
		return min(commit, first-1)
	}
	return commit
}

var errCut = errors.New("the log's disk has failed: committed entries were not applied here")

// await waits until committed entries are durable here, before they are applied.
func (a *ahead) await(entries []*raft.Log) error {
	if a.log == nil || len(entries) == 0 {
		return nil
	}
	if a.cut.Load() {
		return errCut
	}
	if err := a.log.AwaitDurable(entries[len(entries)-1].Index); err != nil {
		a.cut.Store(true)
		return fmt.Errorf("%w: %w", errCut, err)
	}
	return nil
}

// StoreLogs implements raft.LogStore.
func (l groupLog) StoreLogs(logs []*raft.Log) (err error) {
	if len(logs) > 0 && logs[0].Index <= l.group.end.get().index {
		return errCovered
	}
	if err := l.group.stable.flush(); err != nil {
		return err
	}
	l.group.owe(logs, 1)
	l.group.noteCommands(logs)
	defer func() {
		if err != nil { // or refused entries would keep the log from getting the file that they need
			l.group.owe(nil, 0)
		} else if len(logs) > 0 && l.group.ahead.leads() {
			l.group.trans.NoteStored(logs[len(logs)-1].Index)
		}
	}()
	if l.group.ahead.may(logs) {
		return l.group.ahead.log.QueueLogs(logs)
	}
	defer l.group.observeAppend(logs, time.Now())
	defer l.group.storing.note(nil)
	l.group.storing.note(logs)
	return l.LogStore.StoreLogs(logs)
}

// StoreLog implements raft.LogStore.
func (l groupLog) StoreLog(log *raft.Log) error { return l.StoreLogs([]*raft.Log{log}) }

// commitIndex is what is known to be committed and is durable here.
func (g *Group) commitIndex() uint64 { return g.ahead.durableOf(g.raft.CommitIndex()) }
