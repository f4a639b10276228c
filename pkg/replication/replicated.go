package replication

import "context"

// AwaitReplicated returns when n voters, or all if there are fewer, have durably stored an
// entry that this leader has committed. It returns the cause of ctx if that ends first.
func (g *Group) AwaitReplicated(ctx context.Context, index uint64, n int) error {
	for {
		progressed := g.trans.Progressed()
		voters, _ := g.members()
		have := 0
		for _, id := range voters {
			if match, _, ok := g.trans.Progress(id); id == g.replica || ok && match >= index {
				have++
			}
		}
		if have > 0 && have >= min(n, len(voters)) {
			return nil
		}
		g.trans.Hurry()
		select {
		case <-progressed:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}
