package backup

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/client/clientutil"
)

// errHiddenGroup refuses a backup of everything by a user whom a deny ACL keeps from a group.
var errHiddenGroup = errors.New("a deny ACL hides a group from this user, so the backup would lack its offsets: " +
	"see raftsman acl list, or name the topics to back up, such as '*', to take the groups that the user sees")

// checkHidden finds out whether ACLs may hide topics or groups, which listings leave out without
// an error. A backup of everything is then refused, and one of chosen topics gets a note.
func (c *creator) checkHidden(ctx context.Context) error {
	probe := "raftsman-backup-probe-" + rand.Text() // only an ACL on every name covers it
	var hidden string
	switch err := retry(ctx, func() error { return c.describeProbe(ctx, probe) }); {
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		hidden = "topics"
	case errors.Is(err, kerr.GroupAuthorizationFailed):
		hidden = "groups"
	case err != nil:
		return fmt.Errorf("list topics: %w", err)
	}
	switch {
	case hidden == "" && len(c.opts.Topics) == 0:
		return c.checkDenied(ctx)
	case hidden == "":
	case len(c.opts.Topics) == 0:
		return fmt.Errorf("ACLs hide some %s from this user, so the backup could be incomplete: allow describe on all of them ('*'), or name the topics to back up", hidden)
	default:
		c.opts.Note("the backup has only the topics and groups that this user may describe")
	}
	return nil
}

// checkDenied refuses a backup of everything by a user whom a deny ACL keeps from a topic.
func (c *creator) checkDenied(ctx context.Context) error {
	var hides bool
	err := retry(ctx, func() (err error) {
		hides, err = clientutil.HidesTopics(ctx, c.src.client)
		return err
	})
	if err != nil || !hides {
		return err
	}
	return errors.New("a deny ACL hides a topic from this user, so the backup would lack it: see raftsman acl list, or name the topics to back up, such as '*' for all that the user sees")
}

// describeProbe asks for a topic and a group of one name. It fails if that is denied, or gets no response.
func (c *creator) describeProbe(ctx context.Context, name string) error {
	if _, err := c.src.leaderships(ctx, name); err != nil || c.opts.NoGroups {
		return err
	}
	err := c.src.adm.FindGroupCoordinators(ctx, name).Error()
	if errors.As(err, new(*kerr.Error)) && !errors.Is(err, kerr.GroupAuthorizationFailed) {
		return nil // a node checks ACLs before it looks for the coordinator
	}
	return err
}
