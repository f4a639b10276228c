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
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/kafka/clientutil"
	"github.com/raftsman/raftsman/internal/textio"
)

func newTopicDelete() *cobra.Command {
	var (
		kafka   cmdutil.KafkaFlags
		choice  topicChoice
		confirm cmdutil.Confirmation
		format  output.Format
	)
	cmd := &cobra.Command{
		Use:   "delete NAME...",
		Short: "Delete topics and all their records",
		Long:  "Deletes topics. Typed at a terminal, it asks first." + choiceHelp,
		Example: `  raftsman topic delete orders
  raftsman topic delete 'test-*' --if-exists --yes`,
		Args: cmdutil.AtLeastOne("NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			names, err := choice.resolve(cmd, &kafka, args)
			if err == nil && len(names) > 0 {
				err = confirm.Confirm(cmd, fmt.Sprintf("Delete %s with all records?", topicsText(names)))
			}
			if err != nil {
				return err
			}
			return eachTopic(cmd, &kafka, format, names, choice.single(args), func(ctx context.Context, call topicCall) (deleted, error) {
				err := deleteTopic(ctx, call.adm, call.client, call.name)
				unknown := errors.Is(err, kerr.UnknownTopicOrPartition) || errors.Is(err, kerr.UnknownTopicID)
				switch {
				case unknown && !choice.tolerant && call.asked.again():
					return deleted{}, fmt.Errorf("topic %q does not exist, and this command may have deleted it: the connection broke before the answer; raftsman topic list lists them", call.name)
				case unknown && !choice.tolerant:
					return deleted{}, cmdutil.UnknownTopic(ctx, call.adm, call.name)
				case err != nil && !unknown:
					return deleted{}, fmt.Errorf("delete topic %q: %w", call.name, call.asked.doubt(err))
				}
				return deleted{call.name, !unknown}, nil
			})
		},
	}
	cmd.Flags().BoolVar(&choice.tolerant, "if-exists", false, "succeed if there is no such topic")
	choice.bind(cmd, &kafka)
	confirm.Bind(cmd)
	kafka.Bind(cmd)
	format.Bind(cmd)
	return cmd
}

// deleteTopic deletes a topic by its id: if the client has to ask again, the name may be
// a newer topic's.
func deleteTopic(ctx context.Context, adm *kadm.Client, client *kgo.Client, name string) error {
	m, err := adm.Metadata(ctx, name)
	if err != nil {
		return err
	}
	t := kmsg.NewDeleteTopicsRequestTopic()
	if t.TopicID = m.Topics[name].ID; t.TopicID == [16]byte{} {
		t.Topic = &name // the node that was asked may not know it yet
	}
	req := kmsg.NewPtrDeleteTopicsRequest()
	req.TimeoutMillis, req.Topics = int32(cmdutil.BrokerTimeout.Milliseconds()), []kmsg.DeleteTopicsRequestTopic{t}
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	if len(resp.Topics) != 1 {
		return fmt.Errorf("asked for one topic, got %d", len(resp.Topics))
	}
	message := ""
	if said := resp.Topics[0].ErrorMessage; said != nil {
		message = *said
	}
	return clientutil.Explain(kerr.ErrorForCode(resp.Topics[0].ErrorCode), message)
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
