package kafkacmd

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/base/suggest"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
)

// deletedOffsets is what group delete-offsets shows.
type deletedOffsets struct {
	Group      string `json:"group"`
	Topic      string `json:"topic"`
	Partitions int    `json:"partitions"`
}

func newGroupDeleteOffsets() *cobra.Command {
	var (
		kafka   cmdutil.KafkaFlags
		confirm cmdutil.Confirmation
		format  output.Format
	)
	cmd := &cobra.Command{
		Use:   "delete-offsets NAME TOPIC",
		Short: "Delete a group's offsets in one topic",
		Long: `Deletes a group's offsets in a topic that it no longer reads. A share group must have no
members, and a consumer group no member that subscribes to the topic.`,
		Example: "  raftsman group delete-offsets orders-billing orders",
		Args:    cmdutil.ExactArgs("NAME", "TOPIC"),
		RunE: func(cmd *cobra.Command, args []string) error {
			d := deletedOffsets{Group: args[0], Topic: args[1]}
			if err := confirm.Confirm(cmd, fmt.Sprintf("Delete the offsets of group %q in topic %q?", d.Group, d.Topic)); err != nil {
				return err
			}
			return kafka.AdminWith(cmd, nil, func(ctx context.Context, adm *kadm.Client, client *kgo.Client) (err error) {
				if d.Partitions, err = deleteOffsets(ctx, adm, client, d.Group, d.Topic); err != nil {
					return err
				}
				return output.Render(cmd, format, d, func(w io.Writer) {
					fmt.Fprintf(w, "deleted the offsets of group %q in %s of %s\n", d.Group, output.Plural(d.Partitions, "partition", "partitions"), d.Topic)
				})
			})
		},
	}
	confirm.Bind(cmd)
	cmd.ValidArgsFunction = kafka.CompleteGroups
	kafka.Bind(cmd)
	format.Bind(cmd)
	return cmd
}

func deleteOffsets(ctx context.Context, adm *kadm.Client, client *kgo.Client, name, topic string) (partitions int, err error) {
	g, err := knownGroup(ctx, adm, name)
	if err != nil {
		return 0, err
	}
	offsets, err := g.Offsets(ctx, adm)
	if err != nil {
		return 0, fmt.Errorf("get the offsets of group %q: %w", name, err)
	}
	chosen := offsets.At.Partitions()[topic]
	if len(chosen) == 0 {
		return 0, exitcode.Refusef("group %q has no offsets in topic %q; raftsman group describe %s shows its topics", name, topic, suggest.Operand(name))
	}
	switch err := g.DeleteOffsets(ctx, client, kadm.TopicsSet{topic: chosen}); {
	case len(g.Members) > 0 && (errors.Is(err, kerr.NonEmptyGroup) || errors.Is(err, kerr.GroupSubscribedToTopic)):
		return 0, hasMembers(name)
	case err != nil:
		return 0, fmt.Errorf("delete the offsets of group %q: %w", name, err)
	}
	return len(chosen), nil
}
