package raftnet

import (
	"slices"

	"github.com/hashicorp/raft"
)

// A follower's raft writes each append before it looks at the next, so a pipeline of n appends
// would cost n fsyncs in a row. Appends that arrive during a write are therefore merged into
// one, as if the leader had sent them together, and all get its answer.

// minMerged is how many bytes of appends are merged even if Options.WriteBytes is less.
const minMerged = 2 << 20

// merging is guarded by inbox.mu.
type merging struct {
	writes int                        // unanswered appends with entries, the held one among them
	held   *raft.AppendEntriesRequest // that raft has not been given yet; nil: none
	answer chan<- raft.RPCResponse    // of the held one
	bytes  int64
}

// forward gives raft a request, now or after its present write. It is false if there is no room.
// Merged appends have at most writeBytes, unless the first is larger.
func (b *inbox) forward(r *request, rpc raft.RPC, writeBytes int64) bool {
	m, size := &b.merging, int64(r.head.length)
	a, _ := rpc.Command.(*raft.AppendEntriesRequest)
	if a != nil && m.held != nil && continues(m.held, a) && m.bytes+size <= max(writeBytes, minMerged) {
		m.held.Entries = append(slices.Clip(m.held.Entries), a.Entries...)
		m.held.LeaderCommitIndex = max(m.held.LeaderCommitIndex, a.LeaderCommitIndex)
		m.bytes, r.merged = m.bytes+size, true
		return true
	}
	b.release()
	writes := a != nil && len(a.Entries) > 0
	if writes && m.writes > 0 {
		m.held, m.answer, m.bytes = a, rpc.RespChan, size
	} else {
		select {
		case b.consume <- rpc:
		default:
			return false
		}
	}
	if r.writes = writes; writes {
		m.writes++
	}
	return true
}

// continues reports whether next begins where a ends, and is of the same leadership.
func continues(a, next *raft.AppendEntriesRequest) bool {
	last := a.Entries[len(a.Entries)-1]
	return next.Term == a.Term && next.PrevLogEntry == last.Index && next.PrevLogTerm == last.Term
}

// release gives raft the held append.
func (b *inbox) release() {
	m := &b.merging
	if m.held == nil {
		return
	}
	select {
	case b.consume <- raft.RPC{Command: m.held, RespChan: m.answer}:
	default:
		m.answer <- raft.RPCResponse{Error: ErrBusy}
	}
	m.held, m.answer = nil, nil
}

// wrote notes that raft has answered an append with entries.
func (b *inbox) wrote() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.merging.writes--; b.merging.writes == 1 {
		b.release()
	}
}
