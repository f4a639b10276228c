package kafkacmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/exitcode"
	"github.com/raftsman/raftsman/internal/cli/output"
)

// topicInfo is a topic in a list.
type topicInfo struct {
	Name              string            `json:"name"`
	ID                string            `json:"topic_id"`
	Partitions        int               `json:"partitions"`
	ReplicationFactor int               `json:"replication_factor"`
	Leaderless        int               `json:"leaderless"`
	UnderReplicated   int               `json:"under_replicated"`
	Config            map[string]string `json:"config,omitempty"`
}

func NewTopic() *cobra.Command {
	return cmdutil.Group("topic", "Create, describe, alter and delete topics", newTopicCreate(), newTopicList(), newTopicDescribe(), newTopicAlter(), newTopicDelete())
}

func newTopicCreate() *cobra.Command {
	var (
		kafka      cmdutil.KafkaFlags
		partitions int32
		replicas   int16
		configs    []string
		tolerant   bool
		format     output.Format
	)
	cmd := &cobra.Command{
		Use:   "create NAME",
		Short: "Create a topic",
		Example: `  raftsman topic create orders --partitions 12 --replication-factor 3
  raftsman topic create orders --config retention.ms=86400000 --if-not-exists -o json`,
		Args: cmdutil.ExactArgs("NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			config, err := ParseTopicConfig(configs)
			if err != nil {
				return exitcode.Invalid(err)
			}
			var asked topicRequests
			return kafka.AdminWith(cmd, []kgo.Opt{kgo.WithHooks(&asked)}, func(ctx context.Context, adm *kadm.Client, _ *kgo.Client) error {
				resp, err := adm.CreateTopic(ctx, partitions, replicas, config, args[0])
				exists := errors.Is(err, kerr.TopicAlreadyExists)
				switch {
				case exists && !tolerant && asked.again() && hasPartitions(ctx, adm, args[0], partitions):
					return fmt.Errorf("topic %q exists, and this command may have created it: the connection broke before the answer; raftsman topic describe %s shows it, --if-not-exists leaves it as it is", args[0], args[0])
				case exists && !tolerant:
					return fmt.Errorf("topic %q already exists: raftsman topic describe %s shows it, --if-not-exists leaves it as it is", args[0], args[0])
				case err != nil && !exists:
					return fmt.Errorf("create topic %q: %w", args[0], asked.doubt(Explained(err, resp.ErrMessage)))
				}
				info, err := AwaitLeaders(ctx, adm, args[0])
				if err != nil && !exists {
					return fmt.Errorf("topic %q was created, but %w", args[0], err)
				}
				warnOfPairs(cmd, args[0], info.ReplicationFactor)
				return output.Render(cmd, format, topicCreated{info, !exists}, func(w io.Writer) {
					if exists {
						fmt.Fprintf(w, "%s already exists\n", args[0])
					} else {
						fmt.Fprintf(w, "created %s\n", args[0])
					}
				})
			})
		},
	}
	f := cmd.Flags()
	f.Int32Var(&partitions, "partitions", -1, "number of partitions; -1: the cluster's default")
	f.Int16Var(&replicas, "replication-factor", -1, "replicas of each partition; -1: the cluster's default")
	f.StringArrayVar(&configs, "config", nil, "a setting of the topic, NAME=VALUE; may be repeated")
	f.BoolVar(&tolerant, "if-not-exists", false, "succeed if the topic already exists")
	cmdutil.CompleteFlag(cmd, "config", completeConfigs("="))
	cmd.ValidArgsFunction = cobra.NoFileCompletions
	kafka.Bind(cmd)
	format.Bind(cmd)
	return cmd
}

// topicRequests counts the requests to create or delete a topic. The client asks again
// when the connection breaks before the answer: that the topic exists then, or does not,
// may be the first request's doing.
type topicRequests struct{ sent atomic.Int32 }

// OnBrokerWrite implements kgo.HookBrokerWrite.
func (r *topicRequests) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if k := kmsg.Key(key); k == kmsg.CreateTopics || k == kmsg.DeleteTopics {
		r.sent.Add(1)
	}
}

func (r *topicRequests) again() bool { return r.sent.Load() > 1 }

// doubt adds to an error that is no node's answer that it may have been done.
func (r *topicRequests) doubt(err error) error {
	var answer *kerr.Error
	if r.sent.Load() == 0 || errors.As(err, &answer) {
		return err
	}
	return fmt.Errorf("no response arrived, but the request may have succeeded (see raftsman topic list): %w", err)
}

// hasPartitions says whether a topic may have been created with so many partitions.
func hasPartitions(ctx context.Context, adm *kadm.Client, topic string, partitions int32) bool {
	details, err := adm.ListTopics(ctx, topic)
	return err != nil || details[topic].Err != nil || partitions < 0 || len(details[topic].Partitions) == int(partitions)
}

// topicCreated is what topic create shows.
type topicCreated struct {
	topicInfo
	Created bool `json:"created"`
}

// AwaitLeaders waits until each partition of a new topic has a leader and all
// its replicas, so that what is done next finds it whole.
func AwaitLeaders(ctx context.Context, adm *kadm.Client, topic string) (topicInfo, error) {
	poll := time.NewTicker(20 * time.Millisecond)
	defer poll.Stop()
	for {
		details, err := adm.ListTopics(ctx, topic)
		if err != nil {
			return topicInfo{Name: topic}, fmt.Errorf("its leaders can't be determined: %w", err)
		}
		t := details[topic]
		s := Summary(t)
		if t.Err == nil && s.Partitions > 0 && s.Leaderless == 0 {
			return s, nil
		}
		select {
		case <-ctx.Done():
			return s, errors.New("not all of its partitions have a leader yet; see raftsman topic describe")
		case <-poll.C:
		}
	}
}

func ParseTopicConfig(pairs []string) (map[string]*string, error) {
	config := make(map[string]*string)
	for _, kv := range pairs {
		k, v, ok := strings.Cut(kv, "=")
		if !ok || k == "" {
			return nil, fmt.Errorf("--config %q: it must be NAME=VALUE", kv)
		}
		config[k] = &v
	}
	return config, nil
}

func newTopicDelete() *cobra.Command {
	var (
		kafka    cmdutil.KafkaFlags
		tolerant bool
		format   output.Format
	)
	cmd := &cobra.Command{
		Use:     "delete NAME",
		Short:   "Delete a topic and all its records",
		Example: "  raftsman topic delete orders",
		Args:    cmdutil.ExactArgs("NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			var asked topicRequests
			return kafka.AdminWith(cmd, []kgo.Opt{kgo.WithHooks(&asked)}, func(ctx context.Context, adm *kadm.Client, client *kgo.Client) error {
				err := deleteTopic(ctx, adm, client, args[0])
				unknown := errors.Is(err, kerr.UnknownTopicOrPartition) || errors.Is(err, kerr.UnknownTopicID)
				switch {
				case unknown && !tolerant && asked.again():
					return fmt.Errorf("topic %q does not exist, and this command may have deleted it: the connection broke before the answer; raftsman topic list lists them", args[0])
				case unknown && !tolerant:
					return cmdutil.UnknownTopic(ctx, adm, args[0])
				case err != nil && !unknown:
					return fmt.Errorf("delete topic %q: %w", args[0], asked.doubt(err))
				}
				return renderDeleted(cmd, format, deleted{args[0], !unknown})
			})
		},
	}
	cmd.Flags().BoolVar(&tolerant, "if-exists", false, "succeed if there is no such topic")
	cmd.ValidArgsFunction = kafka.CompleteTopics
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
	return Explained(kerr.ErrorForCode(resp.Topics[0].ErrorCode), message)
}

// deleted is what topic delete and group delete show.
type deleted struct {
	Name    string `json:"name"`
	Deleted bool   `json:"deleted"` // false: it did not exist
}

func renderDeleted(cmd *cobra.Command, format output.Format, d deleted) error {
	return output.Render(cmd, format, d, func(w io.Writer) {
		if d.Deleted {
			fmt.Fprintf(w, "deleted %s\n", d.Name)
		} else {
			fmt.Fprintf(w, "%s does not exist\n", d.Name)
		}
	})
}

// Explained adds what the server said to its error code.
func Explained(err error, message string) error {
	if err == nil || message == "" {
		return err
	}
	if errors.Is(err, kerr.InvalidPartitions) { // the client's text says that they are too few
		return reworded{err, kerr.InvalidPartitions.Message + ": " + message}
	}
	return fmt.Errorf("%w (%s)", err, message)
}

// reworded is an error with another text.
type reworded struct {
	cause error
	text  string
}

func (e reworded) Error() string { return e.text }

func (e reworded) Unwrap() error { return e.cause }

func newTopicList() *cobra.Command {
	var (
		kafka    cmdutil.KafkaFlags
		view     output.View
		internal bool
	)
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List the topics",
		Example: `  raftsman topic list
  raftsman topic list --internal -o json`,
		Args: cmdutil.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return view.Run(cmd, kafka.Look(cmd, func(ctx context.Context, adm *kadm.Client) (output.Frame, error) {
				details, err := adm.ListTopicsWithInternal(ctx)
				if err != nil {
					return output.Frame{}, fmt.Errorf("list topics: %w", err)
				}
				topics := []topicInfo{}
				for _, t := range details.Sorted() {
					if internal || !t.IsInternal {
						topics = append(topics, Summary(t))
					}
				}
				return output.Frame{Value: topics, Table: func(w io.Writer) { topicTable(w, topics) }}, nil
			}), nil)
		},
	}
	cmd.Flags().BoolVar(&internal, "internal", false, "show internal topics too")
	kafka.Bind(cmd)
	view.Bind(cmd)
	return cmd
}

func topicTable(w io.Writer, topics []topicInfo) {
	output.Heading(w, "NAME", "PARTITIONS", "REPLICAS", "LEADERLESS", "UNDER-REPLICATED")
	for _, t := range topics {
		output.Cells(w, t.Name, t.Partitions, t.ReplicationFactor, t.Leaderless, t.UnderReplicated)
	}
}

func Summary(t kadm.TopicDetail) topicInfo {
	s := topicInfo{Name: t.Topic, ID: uuid.UUID(t.ID).String(), Partitions: len(t.Partitions), ReplicationFactor: t.Partitions.NumReplicas()}
	for _, p := range t.Partitions {
		if p.Leader < 0 {
			s.Leaderless++
		}
		if len(p.ISR) < len(p.Replicas) {
			s.UnderReplicated++
		}
	}
	return s
}
