package kafkacmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/base/suggest"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/client/clientutil"
)

type topicCreate struct {
	kafka           cmdutil.KafkaFlags
	partitions      int32
	replicas        int16
	configs         []string
	tolerant, check bool
	format          output.Format
}

func newTopicCreate() *cobra.Command {
	var c topicCreate
	cmd := &cobra.Command{
		Use:   "create NAME...",
		Short: "Create topics",
		Example: `  raftsman topic create orders -p 12 -r 3
  raftsman topic create orders payments --config retention.ms=7d --if-not-exists -o json`,
		Args: cmdutil.AtLeastOne("NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			values, err := ParseTopicConfig(c.configs)
			if err != nil {
				return exitcode.Invalid(err)
			}
			return eachTopic(cmd, &c.kafka, c.format, args, len(args) == 1, func(ctx context.Context, call topicCall) (topicCreated, error) {
				created, err := c.create(ctx, call, values)
				if err == nil && c.replicas > 0 {
					warnOfPairs(cmd, call.name, created.ReplicationFactor)
				}
				return created, err
			})
		},
	}
	f := cmd.Flags()
	f.Int32VarP(&c.partitions, "partitions", "p", -1, "number of partitions; -1: the cluster's default")
	f.Int16VarP(&c.replicas, "replication-factor", "r", -1, "replicas of each partition; -1: the cluster's default")
	f.StringArrayVarP(&c.configs, "config", "c", nil, "a setting of the topic, NAME=VALUE, with a unit if you like; may be repeated")
	f.BoolVar(&c.tolerant, "if-not-exists", false, "succeed if the topic already exists")
	f.BoolVar(&c.check, "dry-run", false, "validate the request and create nothing")
	cmdutil.CompleteFlag(cmd, "config", completeConfigs("="))
	cmd.ValidArgsFunction = cobra.NoFileCompletions
	c.kafka.Bind(cmd)
	c.format.Bind(cmd)
	return cmd
}

func (c *topicCreate) create(ctx context.Context, call topicCall, values map[string]*string) (topicCreated, error) {
	name := call.name
	resp, err := call.topics.Create(ctx, name, c.partitions, c.replicas, values, c.check)
	exists := errors.Is(err, kerr.TopicAlreadyExists)
	switch {
	case exists && !c.tolerant && call.asked.Repeated() && hasPartitions(ctx, call.adm, name, c.partitions):
		return topicCreated{}, fmt.Errorf("topic %q exists, and this command may have created it: the connection broke before the answer; raftsman topic describe %s shows it, --if-not-exists leaves it as it is", name, suggest.Operand(name))
	case exists && !c.tolerant:
		return topicCreated{}, exitcode.Refusef("topic %q already exists: raftsman topic describe %s shows it, --if-not-exists leaves it as it is", name, suggest.Operand(name))
	case err != nil && !exists:
		return topicCreated{}, fmt.Errorf("create topic %q: %w%s", name, doubt(call.asked, err), nearSetting(slices.Sorted(maps.Keys(values))))
	case c.check && !exists:
		return topicCreated{topicInfo{Name: name, Partitions: int(resp.NumPartitions), ReplicationFactor: int(resp.ReplicationFactor)}, false, true}, nil
	}
	info, err := AwaitLeaders(ctx, call.adm, name)
	if err != nil && !exists {
		return topicCreated{}, fmt.Errorf("topic %q was created, but %w", name, err)
	}
	return topicCreated{info, !exists, false}, nil
}

// topicCreated is what topic create shows.
type topicCreated struct {
	topicInfo
	Created bool `json:"created"`
	checked bool
}

func (c topicCreated) table(w io.Writer) {
	switch {
	case c.Created:
		fmt.Fprintf(w, "created %s\n", c.Name)
	case c.checked:
		fmt.Fprintf(w, "%s can be created as requested\n", c.Name)
	default:
		fmt.Fprintf(w, "%s already exists\n", c.Name)
	}
}

// hasPartitions says whether a topic may have been created with so many partitions.
func hasPartitions(ctx context.Context, adm *kadm.Client, topic string, partitions int32) bool {
	details, err := adm.ListTopics(ctx, topic)
	return err != nil || details[topic].Err != nil || partitions < 0 || len(details[topic].Partitions) == int(partitions)
}

// AwaitLeaders waits until each partition of a new topic has a leader and all
// its replicas, so that what is done next finds it whole.
func AwaitLeaders(ctx context.Context, adm *kadm.Client, topic string) (topicInfo, error) {
	poll := time.NewTicker(20 * time.Millisecond)
	defer poll.Stop()
	for {
		details, err := adm.ListTopics(ctx, topic)
		if err != nil && (!clientutil.Retriable(err) || ctx.Err() != nil) {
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
