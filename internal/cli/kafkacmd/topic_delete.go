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
	"github.com/raftsman/raftsman/internal/base/textio"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/client/clientutil"
)

func newTopicDelete() *cobra.Command {
	var (
		kafka   cmdutil.KafkaFlags
		choice  topicChoice
		confirm cmdutil.Confirmation
		format  output.Format
		dryRun  bool
	)
	cmd := &cobra.Command{
		Use:   "delete NAME...",
		Short: "Delete topics and all their records",
		Long:  "Deletes topics. It asks first, and a script needs --yes." + choiceHelp,
		Example: `  raftsman topic delete orders
  raftsman topic delete 'test-*' --if-exists --dry-run
  raftsman topic delete 'test-*' --if-exists --yes`,
		Args: cmdutil.AtLeastOne("NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			names, err := choice.resolve(cmd, &kafka, args)
			if err == nil && dryRun {
				return eachTopic(cmd, &kafka, format, names, choice.single(args), func(ctx context.Context, call topicCall) (deletionPreview, error) {
					return previewDeletion(ctx, cmd, call, choice.tolerant)
				})
			}
			var absent map[string]bool
			if err == nil && !confirm.Given() {
				absent, err = confirmDeletion(cmd, &kafka, &confirm, names)
			}
			if err != nil {
				return err
			}
			return eachTopic(cmd, &kafka, format, names, choice.single(args), func(ctx context.Context, call topicCall) (deleted, error) {
				var err error = kerr.UnknownTopicOrPartition
				if !absent[call.name] {
					err = deleteTopic(ctx, call)
				}
				unknown := errors.Is(err, kerr.UnknownTopicOrPartition) || errors.Is(err, kerr.UnknownTopicID)
				switch {
				case unknown && !choice.tolerant && call.asked.Repeated():
					return deleted{}, fmt.Errorf("topic %q does not exist, and this command may have deleted it: the connection broke before the answer; raftsman topic list lists them", call.name)
				case unknown && !choice.tolerant:
					return deleted{}, cmdutil.UnknownTopic(ctx, call.adm, call.name)
				case err != nil && !unknown:
					return deleted{}, fmt.Errorf("delete topic %q: %w", call.name, doubt(call.asked, err))
				}
				return deleted{call.name, !unknown}, nil
			})
		},
	}
	cmd.Flags().BoolVar(&choice.tolerant, "if-exists", false, "succeed if there is no such topic")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show which topics would be deleted if the ACLs allow it, and delete nothing")
	choice.bind(cmd, &kafka)
	confirm.Bind(cmd)
	kafka.Bind(cmd)
	format.Bind(cmd)
	return cmd
}

// confirmDeletion asks about the topics that exist. It returns the others, for which there is no consent.
func confirmDeletion(cmd *cobra.Command, kafka *cmdutil.KafkaFlags, confirm *cmdutil.Confirmation, names []string) (absent map[string]bool, err error) {
	if len(names) == 0 {
		return nil, nil
	}
	var found kadm.Metadata
	err = kafka.Admin(cmd, func(ctx context.Context, adm *kadm.Client) (err error) {
		found, err = adm.Metadata(ctx, names...)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("look for %s: %w", topicsText(names), err)
	}
	absent = make(map[string]bool)
	var present []string
	for _, name := range names {
		if errors.Is(found.Topics[name].Err, kerr.UnknownTopicOrPartition) {
			absent[name] = true
		} else {
			present = append(present, name)
		}
	}
	if len(present) == 0 {
		return absent, nil
	}
	return absent, confirm.Confirm(cmd, fmt.Sprintf("Delete %s with all records?", topicsText(present)))
}

func deleteTopic(ctx context.Context, call topicCall) error {
	m, err := call.adm.Metadata(ctx, call.name)
	if err != nil {
		return err
	}
	return call.topics.Delete(ctx, call.name, m.Topics[call.name].ID) // the id is zero if the node does not know the topic yet
}

// CheckTemporaryTopic refuses to create a topic that delete.topic.enable=false would keep for ever.
// It leaves other errors to the creation.
func CheckTemporaryTopic(ctx context.Context, client *kgo.Client, name string) error {
	err := clientutil.Topics{Client: client, Timeout: cmdutil.BrokerTimeout}.CheckDelete(ctx, name)
	if errors.Is(err, kerr.TopicDeletionDisabled) {
		return exitcode.Refusef("the command's temporary topic could not be deleted afterwards: %w", err)
	}
	return nil
}

// deleted is what topic delete and group delete show.
type deleted struct {
	Name    string `json:"name"`
	Deleted bool   `json:"deleted"` // false: it did not exist
}

func (d deleted) table(w io.Writer) {
	if d.Deleted {
		fmt.Fprintf(w, "deleted %s\n", textio.Printable(d.Name))
	} else {
		fmt.Fprintf(w, "%s does not exist\n", textio.Printable(d.Name))
	}
}

// deletionPreview is what topic delete --dry-run shows.
type deletionPreview struct {
	deleted
	WouldDelete bool `json:"would_delete"`
	Partitions  int  `json:"partitions"`
}

func previewDeletion(ctx context.Context, cmd *cobra.Command, call topicCall, tolerant bool) (deletionPreview, error) {
	preview := deletionPreview{deleted: deleted{Name: call.name}}
	err := call.topics.CheckDelete(ctx, call.name)
	if err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) {
		if err = previewError(cmd, fmt.Errorf("delete topic %q: %w", call.name, err)); err != nil {
			return preview, err
		}
	}
	t, err := cmdutil.TopicMetadata(ctx, call.adm, call.name)
	switch {
	case tolerant && errors.Is(t.Err, kerr.UnknownTopicOrPartition):
		return preview, nil
	case err != nil:
		return preview, err
	case t.IsInternal:
		return preview, exitcode.Refusef("topic %q is internal, and cannot be deleted", call.name)
	}
	preview.WouldDelete, preview.Partitions = true, len(t.Partitions)
	return preview, nil
}

func (d deletionPreview) table(w io.Writer) {
	if d.WouldDelete {
		fmt.Fprintf(w, "would delete %s with %s\n", d.Name, output.Plural(d.Partitions, "partition", "partitions"))
	} else {
		d.deleted.table(w)
	}
}
