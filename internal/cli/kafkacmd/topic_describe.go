package kafkacmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/base/units"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/model/config"
)

// topicDescription is a topic with its partitions.
type topicDescription struct {
	topicInfo
	// Provisional says that nobody chose the replication factor, and that it has yet to rise.
	Provisional bool `json:"provisional,omitempty"`
	// Settings are the configurations that are not at their default, with what
	// says so; Config of topicInfo has those that were set for the topic itself.
	Settings       []topicSetting  `json:"settings"`
	SettingsDenied bool            `json:"settings_denied,omitempty"`
	Details        []partitionInfo `json:"partition_details"`

	Tiers *clientutil.TopicTiers `json:"tiers,omitempty"`
	// Mirrored says that a mirror copies the topic, so that it refuses producers.
	Mirrored bool `json:"mirrored,omitempty"`
}

// topicSetting is a configuration of a topic.
type topicSetting struct {
	Name   string `json:"name"`
	Value  string `json:"value"`
	Source string `json:"source"` // in Kafka's words, DYNAMIC_TOPIC_CONFIG and so on
}

// origin is the source in a few words.
func (s topicSetting) origin() string {
	switch s.Source {
	case "DYNAMIC_TOPIC_CONFIG":
		return "set for the topic"
	case "DYNAMIC_BROKER_CONFIG":
		return "set for the node that answered"
	case "DYNAMIC_DEFAULT_BROKER_CONFIG":
		return "set for all nodes"
	case "STATIC_BROKER_CONFIG":
		return "by a flag of the node that answered"
	}
	return s.Source
}

// partitionInfo is a partition; offsets are nil when its leader can't tell.
type partitionInfo struct {
	Partition int32   `json:"partition"`
	Leader    int32   `json:"leader"`
	Epoch     int32   `json:"epoch"`
	Replicas  []int32 `json:"replicas"`
	ISR       []int32 `json:"isr"`
	Start     *int64  `json:"start"`
	End       *int64  `json:"end"`

	Tiers *tagged.PartitionTiers `json:"tiers,omitempty"`
}

func newTopicDescribe() *cobra.Command {
	var (
		kafka  cmdutil.KafkaFlags
		view   output.View
		choice topicChoice
	)
	cmd := &cobra.Command{
		Use:   "describe NAME...",
		Short: "Show a topic's settings, partitions, leaders, replicas and offsets",
		Long:  "Shows the settings that are not at their default, and each partition. For a tiered topic,\nit also shows the local and remote sizes and the upload lag." + choiceHelp,
		Example: `  raftsman topic describe orders
  raftsman topic describe orders --watch
  raftsman topic describe orders -o json`,
		Args: cmdutil.AtLeastOne("NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return view.Run(cmd, kafka.LookWith(cmd, func(ctx context.Context, adm *kadm.Client, client *kgo.Client) (output.Frame, error) {
				if !choice.single(args) {
					return describeSeveral(ctx, adm, client, &choice, args)
				}
				d, err := describe(ctx, adm, client, args[0])
				return output.Frame{Value: d, Table: d.table}, err
			}), nil)
		},
	}
	choice.bind(cmd, &kafka)
	kafka.Bind(cmd)
	view.Bind(cmd)
	return cmd
}

func describeSeveral(ctx context.Context, adm *kadm.Client, client *kgo.Client, choice *topicChoice, args []string) (output.Frame, error) {
	topics, err := adm.ListTopicsWithInternal(ctx)
	if err != nil {
		return output.Frame{}, fmt.Errorf("list topics: %w", err)
	}
	names, err := choice.among(topics, args)
	all := make([]*topicDescription, len(names))
	for i := 0; i < len(names) && err == nil; i++ {
		all[i], err = describe(ctx, adm, client, names[i])
	}
	return output.Frame{Value: all, Table: func(w io.Writer) {
		for i, d := range all {
			if i > 0 {
				fmt.Fprintln(w)
			}
			d.table(w)
		}
	}}, err
}

// offsetsTimeout is short: a partition without a leader has no offsets to wait for.
const offsetsTimeout = 5 * time.Second

func describe(ctx context.Context, adm *kadm.Client, client *kgo.Client, name string) (*topicDescription, error) {
	t, err := cmdutil.TopicMetadata(ctx, adm, name)
	if err != nil {
		return nil, err
	}
	d := &topicDescription{topicInfo: Summary(t), Details: []partitionInfo{}}
	d.Settings, err = topicSettings(ctx, adm, name)
	if d.SettingsDenied = errors.Is(err, kerr.TopicAuthorizationFailed); d.SettingsDenied {
		d.Settings = []topicSetting{}
	} else if err != nil {
		return nil, err
	} else if err := d.correctFactor(ctx, client); err != nil {
		return nil, err
	}
	for _, s := range d.Settings {
		if s.Source == "DYNAMIC_TOPIC_CONFIG" {
			if d.Config == nil {
				d.Config = make(map[string]string)
			}
			d.Config[s.Name] = s.Value
		}
	}
	offsetsCtx, cancel := dial.WithTimeout(ctx, offsetsTimeout)
	defer cancel()
	var tiers map[int32]*tagged.PartitionTiers
	var asking sync.WaitGroup
	asking.Go(func() { d.Tiers, tiers, d.Mirrored = clientutil.DescribeStorage(offsetsCtx, client, t) })
	// An error is one of some partitions: their offsets stay unknown.
	starts, _ := adm.ListStartOffsets(offsetsCtx, name)
	ends, _ := adm.ListEndOffsets(offsetsCtx, name)
	asking.Wait()
	for _, p := range t.Partitions.Sorted() {
		d.Details = append(d.Details, partitionInfo{
			Partition: p.Partition, Leader: p.Leader, Epoch: p.LeaderEpoch, Replicas: output.ListOf(p.Replicas), ISR: output.ListOf(p.ISR),
			Start: clientutil.Offset(starts, name, p.Partition), End: clientutil.Offset(ends, name, p.Partition), Tiers: tiers[p.Partition],
		})
	}
	return d, nil
}

// correctFactor replaces the number of replicas, which is zero before placement and too high during a move.
func (d *topicDescription) correctFactor(ctx context.Context, client *kgo.Client) error {
	factors, err := clientutil.Factors(ctx, client, d.Name)
	if err != nil {
		return fmt.Errorf("get the replication factor of topic %q: %w", d.Name, err)
	}
	factor, known := factors[d.Name]
	if known && (d.ReplicationFactor == 0 || d.ReplicationFactor > factor.Replicas) {
		d.ReplicationFactor = factor.Replicas
	}
	d.Provisional = factor.Provisional
	return nil
}

// topicSettings returns what is not at its default, by name.
func topicSettings(ctx context.Context, adm *kadm.Client, name string) ([]topicSetting, error) {
	configs, err := clientutil.TopicConfig(ctx, adm, name)
	if err != nil {
		return nil, fmt.Errorf("get the configuration of topic %q: %w", name, err)
	}
	settings := []topicSetting{}
	for _, c := range configs {
		if source := c.Source.String(); source != "DEFAULT_CONFIG" && c.Value != nil {
			settings = append(settings, topicSetting{c.Key, *c.Value, source})
		}
	}
	return settings, nil
}

func (d *topicDescription) table(w io.Writer) {
	output.Cells(w, "topic", d.Name)
	output.Cells(w, "id", d.ID)
	output.Cells(w, "partitions", d.Partitions)
	if d.Provisional {
		output.Cells(w, "replication factor", d.ReplicationFactor, "(rises to 3 with three nodes)")
	} else {
		output.Cells(w, "replication factor", d.ReplicationFactor)
	}
	if d.Mirrored {
		output.Cells(w, "mirrored", "read-only until promoted", "(see raftsman mirror status)")
	}
	columns := []string{"PARTITION", "LEADER", output.Minor("EPOCH"), "REPLICAS", "IN SYNC", "START", "END"}
	if t := d.Tiers; t != nil {
		columns = append(columns, output.Minor("LOCAL-START"), "LOCAL", "REMOTE", "UPLOAD-LAG")
		output.Cells(w, "local size", health.Size(t.LocalBytes))
		output.Cells(w, "remote size", health.Size(t.RemoteBytes))
		output.Cells(w, "upload lag", uploadLagText(t.TierSizes))
		if t.Unknown > 0 {
			output.Cells(w, "not counted", output.Plural(t.Unknown, "partition", "partitions"))
		}
	}
	if d.SettingsDenied {
		output.Cells(w, "settings", "hidden: they need the permission describe-configs")
	}
	for _, s := range d.Settings {
		if unit := config.WithUnit(s.Name, s.Value); unit != "" {
			s.Value += " = " + unit
		}
		output.Cells(w, s.Name, s.Value, "("+s.origin()+")")
	}
	fmt.Fprintln(w)
	output.Heading(w, columns...)
	for _, p := range d.Details {
		leader := any(output.Bad("none"))
		if p.Leader >= 0 {
			leader = p.Leader
		}
		row := []any{p.Partition, leader, p.Epoch, output.Numbers(p.Replicas), output.Numbers(p.ISR), offsetText(p.Start), offsetText(p.End)}
		if t := p.Tiers; t != nil {
			row = append(row, t.LocalStart, health.Size(t.LocalBytes), health.Size(t.RemoteBytes), uploadLagText(t.TierSizes))
		} else if d.Tiers != nil {
			row = append(row, "-", "-", "-", "-")
		}
		output.Cells(w, row...)
	}
}

func uploadLagText(t tagged.TierSizes) string {
	if t.LagBytes == 0 {
		return "none"
	}
	return health.Size(t.LagBytes) + ", " + units.Span(time.Duration(t.LagSeconds)*time.Second)
}

func offsetText(o *int64) string {
	if o == nil {
		return "-"
	}
	return fmt.Sprint(*o)
}
