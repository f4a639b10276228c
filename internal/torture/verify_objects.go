package torture

import (
	"cmp"
	"context"

	"github.com/raftsman/raftsman/internal/replica/integrity"
	"github.com/raftsman/raftsman/internal/torture/history"
)

// verifyObjects has the cluster check the objects of all topics, and records the run's use of the store.
func (r *run) verifyObjects(ctx context.Context, countSegments func() (uploaded, deleted int)) {
	id := r.hist.Begin(history.Event{Op: history.VerifyObjects})
	var end history.Event
	err := r.until(ctx, r.Recovery, func() error {
		end = history.Event{Is: history.OK, Tiering: &history.Tiering{ColdReads: int(r.coldReads.Load())}}
		return r.verifyCluster(ctx, integrity.VerifyOptions{}, func(e integrity.VerifyEvent) {
			switch d := e.Difference; {
			case d != nil && (d.Kind == integrity.KindObjectMissing || d.Kind == integrity.KindObjectCorrupt):
				end.Differences++
				end.Text = cmp.Or(end.Text, differ([]integrity.Difference{*d}).Text)
			case e.Unnamed != nil:
				end.Tiering.Unnamed++
			case e.Done != nil:
				end.Tiering.Verified = int(e.Done.Objects)
			}
		})
	})
	if err != nil {
		end.Is, end.Text = history.Failed, cmp.Or(end.Text, text(err))
	}
	if end.Tiering.Uploaded, end.Tiering.Deleted = countSegments(); ctx.Err() == nil {
		r.hist.End(id, end)
	}
}
