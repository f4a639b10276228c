package backup

import (
	"context"
	"fmt"
	"slices"
)

// judgeMirrored withdraws the claim of atomicity if a mirrored topic has transactions. Its partitions
// are copied independently, and holding local commits back does not stop that.
func (m *Manifest) judgeMirrored() {
	if i := slices.IndexFunc(m.Topics, func(t Topic) bool { return t.Mirrored && t.transactional() }); i >= 0 && m.Atomicity.Atomic {
		m.Atomicity.Atomic, m.Atomicity.OnlyMirrored = false, true
		m.Atomicity.Reason = fmt.Sprintf("the partitions of mirrored topics, such as %s, are copied independently; for an atomic backup of them, back up the source", m.Topics[i].Name)
	}
}

// checkMirrored refuses to restore into a mirrored topic, before anything is changed.
func (r *restorer) checkMirrored(ctx context.Context) error {
	existing, err := r.src.topics(ctx)
	if err != nil {
		return fmt.Errorf("list topics: %w", err)
	}
	return inParallel(r.topics, func(_ int, t chosen) error {
		if !existing.Has(t.into) {
			return nil
		}
		s, err := r.target.state(ctx, t.into, 0)
		if err == nil && s.Mirror != "" {
			err = fmt.Errorf("topic %s is read-only, because mirror %s copies it: restore it under another name with --rename, or name only the other topics", t.into, s.Mirror)
		}
		return err
	})
}
