package source

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"uuid"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/model/config"
)

const (
	fetchByID        = 13 // the first version of Fetch with topic ids
	topicsPerRequest = 500
)

// ErrTooOld refuses a source that cannot be fetched by topic id.
var ErrTooOld = errors.New("the source cannot be fetched by topic id: upgrade it to Kafka 3.1 or later, with inter.broker.protocol.version 2.8 or later")

// Cluster is what a mirror selects at its source.
type Cluster struct {
	ID     string
	Topics []Topic // sorted by name
	broker string  // the id of one that was running
}

// Topic is a topic at the source.
type Topic struct {
	Name       string
	ID         string // a UUID
	Partitions int32
	Replicas   int // of the partition with the fewest, because one that moves has more
	// Config has the effective values of the settings that are copied.
	Config map[string]string
	// Skipped has the topic's own settings that are not copied, and values that are invalid here.
	Skipped map[string]string
	// Err says why the topic or its settings could not be read.
	Err error
}

// Topic returns a topic by name, or nil.
func (c Cluster) Topic(name string) *Topic {
	if i, ok := slices.BinarySearchFunc(c.Topics, name, func(t Topic, name string) int { return strings.Compare(t.Name, name) }); ok {
		return &c.Topics[i]
	}
	return nil
}

// Identify returns the source's cluster id, or ErrTooOld.
func Identify(ctx context.Context, client *kgo.Client) (string, error) {
	c, err := list(ctx, client, cluster.Mirror{}, []kmsg.MetadataRequestTopic{})
	return c.ID, err
}

// List is Describe without the settings.
func List(ctx context.Context, client *kgo.Client, m cluster.Mirror) (Cluster, error) {
	return list(ctx, client, m, nil)
}

func list(ctx context.Context, client *kgo.Client, m cluster.Mirror, topics []kmsg.MetadataRequestTopic) (c Cluster, _ error) {
	versions, err := (&kmsg.ApiVersionsRequest{ClientSoftwareName: ClientID, ClientSoftwareVersion: "1", NodeID: -1}).RequestWith(ctx, client)
	if err == nil {
		err = kerr.ErrorForCode(versions.ErrorCode)
	}
	if err != nil {
		return c, fmt.Errorf("connect to the source: %w", err)
	}
	if newest, _ := kversion.FromApiVersionsResponse(versions).LookupMaxKeyVersion(kmsg.Fetch.Int16()); newest < fetchByID {
		return c, ErrTooOld
	}
	resp, err := (&kmsg.MetadataRequest{Topics: topics}).RequestWith(ctx, client)
	if err != nil {
		return c, fmt.Errorf("read the source's metadata: %w", err)
	}
	if resp.ClusterID == nil || *resp.ClusterID == "" {
		return c, errors.New("the source reports no cluster id")
	}
	if c.ID = *resp.ClusterID; len(resp.Brokers) > 0 {
		c.broker = fmt.Sprint(resp.Brokers[0].NodeID)
	}
	for _, t := range resp.Topics {
		if t.Topic == nil || t.IsInternal || !m.Matches(*t.Topic) {
			continue
		}
		topic := Topic{Name: *t.Topic, ID: uuid.UUID(t.TopicID).String(), Partitions: int32(len(t.Partitions)), Err: kerr.ErrorForCode(t.ErrorCode)}
		if topic.Err == nil && t.TopicID == uuid.Nil() {
			topic.Err = ErrTooOld
		}
		for i, p := range t.Partitions {
			if i == 0 || len(p.Replicas) < topic.Replicas {
				topic.Replicas = len(p.Replicas)
			}
		}
		c.Topics = append(c.Topics, topic)
	}
	slices.SortFunc(c.Topics, func(a, b Topic) int { return strings.Compare(a.Name, b.Name) })
	return c, nil
}

// Describe reads the topics that a mirror selects, with their settings.
func Describe(ctx context.Context, client *kgo.Client, m cluster.Mirror) (Cluster, error) {
	c, err := List(ctx, client, m)
	if err != nil {
		return Cluster{}, err
	}
	for topics := range slices.Chunk(c.Topics, topicsPerRequest) {
		if err := (Cluster{Topics: topics}).readSettings(ctx, client); err != nil {
			return Cluster{}, fmt.Errorf("read the settings of the source's topics: %w", err)
		}
	}
	// Settings are read by name, so they count only if the name still has the same id.
	after, err := List(ctx, client, m)
	if err != nil {
		return Cluster{}, err
	}
	for i, t := range c.Topics {
		if now := after.Topic(t.Name); t.Err == nil && (t.Config == nil || after.ID != c.ID || now == nil || now.ID != t.ID) {
			c.Topics[i].Err = ErrChanging
		}
	}
	return c, nil
}

// ErrChanging is the Topic.Err of a topic on which the source's responses disagree. It passes.
var ErrChanging = errors.New("it is being created or deleted at the source")

func (c Cluster) readSettings(ctx context.Context, client *kgo.Client) error {
	req := kmsg.NewPtrDescribeConfigsRequest()
	for _, t := range c.Topics {
		req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: t.Name})
	}
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	for _, r := range resp.Resources {
		switch t := c.Topic(r.ResourceName); {
		case t == nil || t.Err != nil || r.ErrorCode == kerr.UnknownTopicOrPartition.Code:
		case r.ErrorCode == kerr.TopicAuthorizationFailed.Code:
			t.Err = fmt.Errorf("grant the mirror's user DescribeConfigs on the topic at the source: %w", kerr.TopicAuthorizationFailed)
		case r.ErrorCode != 0:
			t.Err = fmt.Errorf("read its settings: %w", clientutil.Code(r.ErrorCode, r.ErrorMessage))
		default:
			t.Config, t.Skipped = splitSettings(r.Configs)
		}
	}
	return nil
}

func splitSettings(entries []kmsg.DescribeConfigsResponseResourceConfig) (copied, skipped map[string]string) {
	copied, skipped = map[string]string{}, map[string]string{}
	var difference string
	for _, e := range entries {
		if e.Value == nil {
			continue
		}
		def, known := config.Topic(e.Name)
		switch valid := known && def.Check(*e.Value) == nil; {
		case valid && config.Mirrored(e.Name):
			copied[e.Name] = *e.Value
		case valid && e.Name == "message.timestamp.difference.max.ms":
			difference = *e.Value
		case config.Mirrored(e.Name), e.Source == kmsg.ConfigSourceDynamicTopicConfig:
			skipped[e.Name] = *e.Value
		}
	}
	// Kafka 3 falls back on the older setting.
	for _, name := range []string{"message.timestamp.before.max.ms", "message.timestamp.after.max.ms"} {
		if value, set := copied[name]; difference != "" && (!set || config.Number(value) == math.MaxInt64) {
			copied[name] = difference
		}
	}
	return copied, skipped
}
