//go:build next

package partition

import "github.com/raftsman/raftsman/internal/featurelevel"

// kindNote is a kind of entries that older programs don't know: at the start of a
// term it tells the cluster's level. It changes no state.
const (
	kindNote kind = 18

	lastKind = kindNote
)

// note writes a note, if all nodes know what that is. Nobody waits for it: a lost one
// is missed by nobody.
func (p *Partition) note() {
	if p.cfg.Level == nil {
		return
	}
	if now := p.cfg.Level(); now >= featurelevel.Next {
		p.Group().Propose(nil, p.command(kindNote, int64(now)))
	}
}
