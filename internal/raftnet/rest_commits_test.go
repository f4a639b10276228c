package raftnet

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

func TestCommitsAreToldInBatches(t *testing.T) {
	const told = 100
	small := &raft.Log{Data: make([]byte, smallEntry)}
	for name, c := range map[string]struct {
		entries      []*raft.Log
		commit, want uint64
		after        time.Duration
		forbidden    bool
	}{
		"few commits":        {entries: []*raft.Log{small}, commit: told + restEntries - 1, after: restTime - 1, want: told},
		"a lower index":      {entries: []*raft.Log{small}, commit: told - 1, want: told - 1},
		"enough commits":     {entries: []*raft.Log{small}, commit: told + restEntries, want: told + restEntries},
		"enough time":        {entries: []*raft.Log{small}, commit: told + 1, after: restTime, want: told + 1},
		"forbidden":          {entries: []*raft.Log{small}, commit: told + 1, forbidden: true, want: told + 1},
		"no entry":           {commit: told + 1, want: told + 1},
		"several entries":    {entries: []*raft.Log{small, small}, commit: told + 1, want: told + 1},
		"an empty entry":     {entries: []*raft.Log{{}}, commit: told + 1, want: told + 1},
		"a large entry":      {entries: []*raft.Log{{Data: make([]byte, smallEntry+1)}}, commit: told + 1, want: told + 1},
		"a change of voters": {entries: []*raft.Log{{Type: raft.LogConfiguration, Data: small.Data}}, commit: told + 1, want: told + 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := &pipeline{t: new(Transport)}
			p.t.rests.longest = restTime
			p.t.SetMayRest(func() bool { return !c.forbidden })
			p.batchCommits(&raft.AppendEntriesRequest{Entries: []*raft.Log{small}, LeaderCommitIndex: told})
			time.Sleep(c.after)
			args := &raft.AppendEntriesRequest{Entries: c.entries, LeaderCommitIndex: c.commit}
			p.batchCommits(args)
			if args.LeaderCommitIndex != c.want {
				t.Errorf("%s: the follower is told %d, want %d", name, args.LeaderCommitIndex, c.want)
			}
		})
	}
}
