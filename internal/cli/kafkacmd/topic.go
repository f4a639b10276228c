package kafkacmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"uuid"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/model/config"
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
	return cmdutil.Group("topic", "Create, describe, change and delete topics", newTopicCreate(), newTopicList(), newTopicDescribe(), newTopicAlter(), newTopicConfig(), newTopicTrim(), newTopicDelete())
}

// doubt adds to an error that is no node's answer that it may have been done.
func doubt(asked *cmdutil.Sends, err error) error {
	var answer *kerr.Error
	if !asked.Any() || errors.As(err, &answer) {
		return err
	}
	return fmt.Errorf("no response arrived, but the request may have succeeded (see raftsman topic list): %w", err)
}

func ParseTopicConfig(pairs []string) (map[string]*string, error) {
	values := make(map[string]*string)
	for _, kv := range pairs {
		k, v, ok := strings.Cut(kv, "=")
		if !ok || k == "" {
			return nil, fmt.Errorf("--config %q: it must be NAME=VALUE", kv)
		}
		k = strings.TrimSpace(k)
		v, err := config.Plain(k, v)
		if err != nil {
			return nil, exitcode.With(exitcode.Usage, fmt.Errorf("--config: %w", err))
		}
		if earlier := values[k]; earlier != nil && *earlier != v {
			return nil, exitcode.Invalid(fmt.Errorf("--config: %s has two values: remove one", k))
		}
		values[k] = &v
	}
	return values, nil
}

func newTopicList() *cobra.Command {
	var (
		kafka    cmdutil.KafkaFlags
		view     output.View
		internal bool
		choice   = topicChoice{tolerant: true}
	)
	cmd := &cobra.Command{
		Use:   "list [NAME...]",
		Short: "List the topics",
		Example: `  raftsman topic list
  raftsman topic ls 'orders-*'
  raftsman topic list --internal -o json`,
		RunE: func(cmd *cobra.Command, args []string) error {
			return view.Run(cmd, kafka.Look(cmd, func(ctx context.Context, adm *kadm.Client) (output.Frame, error) {
				details, err := adm.ListTopicsWithInternal(ctx)
				if err != nil {
					return output.Frame{}, fmt.Errorf("list topics: %w", err)
				}
				names, err := choice.among(details, args)
				if err != nil {
					return output.Frame{}, err
				}
				topics := []topicInfo{}
				for _, t := range details.Sorted() {
					if _, chosen := slices.BinarySearch(names, t.Topic); chosen || len(args) == 0 && (internal || !t.IsInternal) {
						topics = append(topics, Summary(t))
					}
				}
				return output.Frame{Value: topics, Table: func(w io.Writer) { topicTable(w, topics) }}, nil
			}), nil)
		},
	}
	choice.bind(cmd, &kafka)
	cmd.Flags().BoolVar(&internal, "internal", false, "show internal topics too")
	kafka.Bind(cmd)
	view.Bind(cmd)
	return cmd
}

func topicTable(w io.Writer, topics []topicInfo) {
	output.Heading(w, "TOPIC", output.Essential("PARTITIONS"), "REPLICAS", "LEADERLESS", "UNDER-REPLICATED")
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
