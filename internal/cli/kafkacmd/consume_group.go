package kafkacmd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/client/clientutil"
)

// groupCommitTimeout limits one attempt to commit.
const groupCommitTimeout = 5 * time.Second

// runGroup reads as a member of a consumer group until it is interrupted or has
// printed enough. What was printed is committed.
func (c *ConsumeFlags) runGroup(cmd *cobra.Command, topic string) error {
	switch {
	case len(c.partitions) > 0:
		return exitcode.Invalid(errors.New("--partition with --group: the group assigns the partitions"))
	case c.to != nil:
		return exitcode.Invalid(errors.New("--until with --group: a group runs until it is interrupted; use --max to stop it"))
	}
	err := c.kafka.Admin(cmd, func(ctx context.Context, adm *kadm.Client) error {
		if g, err := adm.DescribeShareGroups(ctx, c.group); err == nil && len(g) == 1 && g.Ok() {
			return exitcode.Refusef("group %q is a share group: use --share-group", c.group)
		}
		_, err := cmdutil.TopicMetadata(ctx, adm, topic)
		return err
	})
	if err != nil {
		return err
	}
	client, err := c.kafka.Connect(cmd, kgo.ConsumeTopics(topic), kgo.ConsumerGroup(c.group), kgo.ConsumeResetOffset(groupStart(c.From)),
		kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(), kgo.FetchMaxWait(500*time.Millisecond),
		c.isolationLevel(), kgo.KeepControlRecords()) // committing behind them leaves no lag
	if err != nil {
		return err
	}
	defer closeMember(client)
	p := c.printing(cmd)
	return errors.Join(c.copyGroup(cmd.Context(), client, p), p.end())
}

// leaveTimeout bounds how long a command that ends tries to leave its group. The client would try for 30 s.
const leaveTimeout = 3 * time.Second

// closeMember closes the client of a consumer group's or share group's member.
func closeMember(client *kgo.Client) {
	ctx, cancel := context.WithTimeout(context.Background(), leaveTimeout)
	defer cancel()
	client.AllowRebalance()
	_ = client.LeaveGroupContext(ctx) // the member's session expires otherwise
	client.Close()
}

func (c *ConsumeFlags) copyGroup(ctx context.Context, client *kgo.Client, p *printing) error {
	for enough := false; !enough; {
		fetches := client.PollFetches(ctx)
		if ctx.Err() != nil {
			return nil // how one ends it
		}
		if err := FetchError(fetches); err != nil {
			return err
		}
		var done []*kgo.Record
		for it := fetches.RecordIter(); !it.Done() && !enough; {
			r := it.Next()
			var err error
			if done = append(done, r); r.Attrs.IsControl() {
				continue
			}
			if enough, err = p.record(ctx, r); err != nil {
				return err
			}
		}
		if err := p.out.Flush(); err != nil {
			return fmt.Errorf("write: %w", err)
		}
		if err := commitPrinted(client, done); err != nil {
			return fmt.Errorf("commit offsets of group %q: %w", c.group, err)
		}
		client.AllowRebalance()
	}
	return nil
}

// groupStart is the place as a client of a group begins there.
func groupStart(w clientutil.Where) kgo.Offset {
	switch w.Kind {
	case clientutil.ToLatest:
		return kgo.NewOffset().AtEnd()
	case clientutil.ToOffset:
		return kgo.NewOffset().At(w.Offset)
	case clientutil.ToTail:
		return kgo.NewOffset().AtEnd().Relative(-w.Offset)
	case clientutil.ToTime:
		return kgo.NewOffset().AfterMilli(w.Millis)
	}
	return kgo.NewOffset().AtStart()
}

// commitPrinted is not interrupted: what was printed should not come again.
func commitPrinted(client *kgo.Client, records []*kgo.Record) error {
	return clientutil.AwaitCoordinator(context.Background(), func() error {
		ctx, cancel := dial.WithTimeout(context.Background(), groupCommitTimeout)
		defer cancel()
		return client.CommitRecords(ctx, records...)
	})
}
