package tiering

import (
	"context"
	"fmt"
)

// repair has the leader upload a lost segment again, and then verifies the new objects.
func (p *inventory) repair(ctx context.Context, l Loss) error {
	if err := p.Repair(ctx, p.topicID, p.index, l.segment); err != nil {
		return err
	}
	if err := p.refresh(ctx); err != nil {
		return err
	}
	for at := max(l.First, p.state.Start); at < min(l.Next, p.state.End()); {
		segments, err := p.list(ctx, from(p.state.Runs, at)[0])
		if err != nil {
			return err
		}
		seg := from(segments, at)[0]
		suspects, err := p.checkSegment(ctx, seg)
		if err != nil {
			return err
		}
		if at = seg.Next; len(suspects) > 0 {
			return fmt.Errorf("the leader has uploaded it again, perhaps to %w: %w", ErrOtherCopy, suspects[0].Err)
		}
	}
	return nil
}
