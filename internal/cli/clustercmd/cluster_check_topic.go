package clustercmd

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/kafkacmd"
	"github.com/raftsman/raftsman/internal/cli/output"
)

// checkTopic is the temporary topic of cluster check. All attempts of one command share it.
type checkTopic struct {
	name     string
	mayExist bool
	nodes    []int32 // that it was created on; nil until then
}

func newCheckTopic() *checkTopic {
	return &checkTopic{name: "raftsman-check-" + strings.ToLower(rand.Text()[:10])}
}

// exercise makes one attempt at the Kafka part of the check.
func (t *checkTopic) exercise(cmd *cobra.Command, of checkResult) error {
	if t.nodes != nil && !slices.Equal(t.nodes, of.Nodes) {
		if err := t.delete(cmd); err != nil {
			return err
		}
		*t = *newCheckTopic()
	}
	// An idempotent producer could not give up on a record when the time is over.
	opts := []kgo.Opt{kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DisableIdempotentWrite()}
	return new(cmdutil.KafkaFlags).AdminWith(cmd, opts, func(ctx context.Context, adm *kadm.Client, client *kgo.Client) error {
		for _, node := range of.Nodes {
			if err := checkBroker(ctx, client, node, of.ClusterID); err != nil {
				return fmt.Errorf("the Kafka port of node %d: %w", node, err)
			}
		}
		if err := kafkacmd.CheckTemporaryTopic(ctx, client, t.name); err != nil {
			return err
		}
		if err := t.create(ctx, client, of.Nodes); err != nil {
			return fmt.Errorf("create topic %s: %w", t.name, err)
		}
		if err := t.writeAndRead(ctx, client); err != nil {
			return err
		}
		return t.checkInSync(ctx, adm)
	})
}

// checkBroker connects to a node's advertised address.
func checkBroker(ctx context.Context, client *kgo.Client, node int32, clusterID string) error {
	resp, err := kmsg.NewPtrDescribeClusterRequest().RequestWith(ctx, client.Broker(int(node)))
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return err
	}
	return sameCluster(resp.ClusterID, clusterID)
}

// create makes each node the preferred leader of one partition, with up to three replicas.
func (t *checkTopic) create(ctx context.Context, client *kgo.Client, nodes []int32) error {
	if t.nodes != nil {
		return nil
	}
	topic := kmsg.CreateTopicsRequestTopic{Topic: t.name, NumPartitions: -1, ReplicationFactor: -1}
	ring := slices.Concat(nodes, nodes)
	for i := range nodes {
		topic.ReplicaAssignment = append(topic.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(i), Replicas: ring[i : i+min(3, len(nodes))]})
	}
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics, req.TimeoutMillis = append(req.Topics, topic), int32(cmdutil.BrokerTimeout.Milliseconds())
	// The response is awaited even after an interruption, or the deletion could overtake the request.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*cmdutil.BrokerTimeout)
	defer cancel()
	resp, err := req.RequestWith(ctx, client)
	if err == nil && len(resp.Topics) == 1 {
		err = kerr.ErrorForCode(resp.Topics[0].ErrorCode)
		if message := resp.Topics[0].ErrorMessage; err != nil && message != nil {
			err = fmt.Errorf("%s (%w)", *message, err)
		}
	}
	t.mayExist = t.mayExist || !errors.Is(err, kerr.TopicAuthorizationFailed)
	if err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
		return err
	}
	t.nodes = nodes
	return nil
}

// writeAndRead writes a random record to each partition, and reads it back at its offset.
func (t *checkTopic) writeAndRead(ctx context.Context, client *kgo.Client) error {
	unread, offsets := map[int32]*kgo.Record{}, map[int32]kgo.Offset{}
	for i := range int32(len(t.nodes)) {
		// The key is for clusters that compact topics by default.
		unread[i] = &kgo.Record{Topic: t.name, Partition: i, Key: []byte("check"), Value: []byte(rand.Text())}
	}
	for _, written := range client.ProduceSync(ctx, slices.Collect(maps.Values(unread))...) {
		if written.Err != nil {
			return fmt.Errorf("write to %s: %w", t.name, written.Err)
		}
		offsets[written.Record.Partition] = kgo.NewOffset().At(written.Record.Offset)
	}
	client.AddConsumePartitions(map[string]map[int32]kgo.Offset{t.name: offsets})
	for len(unread) > 0 {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return fmt.Errorf("read %s: %w", t.name, err)
		}
		for _, got := range fetches.Records() {
			if want := unread[got.Partition]; want != nil && (got.Offset != want.Offset || !slices.Equal(got.Value, want.Value)) {
				return exitcode.With(exitcode.Failed, fmt.Errorf("%s/%d does not return the record that it acknowledged at offset %d; run raftsman cluster verify", t.name, got.Partition, want.Offset))
			}
			delete(unread, got.Partition)
		}
	}
	return nil
}

func (t *checkTopic) checkInSync(ctx context.Context, adm *kadm.Client) error {
	topics, err := adm.ListTopics(ctx, t.name)
	if err == nil {
		err = topics.Error()
	}
	if err != nil {
		return fmt.Errorf("describe topic %s: %w", t.name, err)
	}
	for _, p := range topics[t.name].Partitions.Sorted() {
		if len(p.ISR) < len(p.Replicas) {
			return fmt.Errorf("%s/%d has replicas on nodes %s, and only %s in sync; see raftsman cluster health", t.name, p.Partition, output.Numbers(p.Replicas), output.Numbers(p.ISR))
		}
	}
	return nil
}

// delete has a time limit of its own, so that it also runs after a timeout or an interruption.
func (t *checkTopic) delete(cmd *cobra.Command) error {
	if !t.mayExist {
		return nil
	}
	defer cmd.SetContext(cmd.Context())
	cmd.SetContext(context.WithoutCancel(cmd.Context()))
	defer cmdutil.LimitTime(cmd, cmdutil.AdminTimeout)()
	err := cmdutil.Retry(cmd, func() error {
		return new(cmdutil.KafkaFlags).Admin(cmd, func(ctx context.Context, adm *kadm.Client) error {
			if _, err := adm.DeleteTopic(ctx, t.name); !errors.Is(err, kerr.UnknownTopicOrPartition) {
				return err
			}
			return nil
		})
	})
	if err != nil {
		return exitcode.With(exitcode.Failed, fmt.Errorf("the temporary topic may remain: %w; to remove it: raftsman topic delete %s", err, t.name))
	}
	return nil
}
