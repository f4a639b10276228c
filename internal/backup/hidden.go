package backup

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
)

// checkHidden finds out whether ACLs may hide topics or groups, which listings leave out without
// an error. A backup of everything is then refused, and one of chosen topics gets a note.
func (c *creator) checkHidden(ctx context.Context) error {
	probe := "raftsman-backup-probe-" + rand.Text() // only an ACL on every name covers it
	var hidden string
	err := retry(ctx, func() error {
		_, err := c.src.leaderships(ctx, probe)
		return err
	})
	if errors.Is(err, kerr.TopicAuthorizationFailed) {
		hidden = "topics"
	} else if err != nil {
		return fmt.Errorf("list topics: %w", err)
	} else if !c.opts.NoGroups && c.src.hidesGroup(ctx, probe) {
		hidden = "groups"
	}
	switch {
	case hidden == "":
	case len(c.opts.Topics) == 0:
		return fmt.Errorf("ACLs hide some %s from this user, so the backup could be incomplete: allow describe on all of them ('*'), or name the topics to back up", hidden)
	default:
		c.opts.Note("the backup has only the topics and groups that this user may describe")
	}
	return nil
}

func (s *source) hidesGroup(ctx context.Context, group string) bool {
	return errors.Is(s.adm.FindGroupCoordinators(ctx, group).Error(), kerr.GroupAuthorizationFailed)
}
