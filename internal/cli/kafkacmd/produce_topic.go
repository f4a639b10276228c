package kafkacmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/base/suggest"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/client/clientutil"
)

// standardBatchBytes is the default of max.message.bytes.
const standardBatchBytes = 1_048_588

// prepare tells the input what the topic takes, and checks a file. A missing topic is created
// only after that.
func (p *produceFlags) prepare(cmd *cobra.Command, in *input, source io.Reader) error {
	p.warnings.out = cmd.ErrOrStderr()
	if err := p.kafka.Admin(cmd, func(ctx context.Context, adm *kadm.Client) error { return p.inspect(ctx, adm, in, cmd.ErrOrStderr()) }); err != nil {
		return err
	}
	if err := in.check(cmd.Context(), source); err != nil {
		return err
	}
	if in.partitions == 0 {
		if err := p.kafka.AdminWith(cmd, nil, func(ctx context.Context, adm *kadm.Client, client *kgo.Client) error {
			return p.createTopic(ctx, adm, client, in)
		}); err != nil {
			return err
		}
		fmt.Fprintf(cmd.ErrOrStderr(), "created topic %s with %s\n", in.topic, output.Plural(in.partitions, "partition", "partitions"))
		if p.keepPartitions || in.limit.bytes < standardBatchBytes {
			if err := in.check(cmd.Context(), source); err != nil {
				return err
			}
		}
	}
	if p.partition >= in.partitions {
		return exitcode.Refusef("--partition %d: topic %q has %s", p.partition, in.topic, output.Plural(in.partitions, "partition", "partitions"))
	}
	return nil
}

func (p *produceFlags) inspect(ctx context.Context, adm *kadm.Client, in *input, notes io.Writer) error {
	topics, err := adm.ListTopicsWithInternal(ctx, in.topic)
	if err != nil {
		return fmt.Errorf("get topic %q: %w", in.topic, err)
	}
	switch t := topics[in.topic]; {
	case errors.Is(t.Err, kerr.UnknownTopicOrPartition):
		all, _ := adm.ListTopics(ctx) // without them there is nothing to compare
		if meant := suggest.Misspelt(in.topic, all.Names()); meant != "" && !p.create {
			output.Warnf(notes, "topic %q does not exist yet; did you mean %q? --create silences this warning", in.topic, meant)
		}
	case t.Err != nil && !errors.Is(t.Err, kerr.LeaderNotAvailable):
		return fmt.Errorf("topic %q: %w", in.topic, t.Err)
	default:
		in.partitions = int32(len(t.Partitions))
	}
	in.limit = p.limitOf(ctx, adm, in)
	return nil
}

func (p *produceFlags) createTopic(ctx context.Context, adm *kadm.Client, client *kgo.Client, in *input) (err error) {
	if p.create {
		if resp, err := adm.CreateTopic(ctx, -1, -1, nil, in.topic); err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
			return fmt.Errorf("create topic %q: %w", in.topic, clientutil.Explain(err, resp.ErrMessage))
		}
	}
	in.partitions, err = cmdutil.EnsureTopic(ctx, client, in.topic)
	in.limit = p.limitOf(ctx, adm, in)
	return err
}

// limitOf lets --max-message-bytes exceed the topic's limit only with compression, since the
// topic's applies to compressed batches.
func (p *produceFlags) limitOf(ctx context.Context, adm *kadm.Client, in *input) sizeLimit {
	flag := sizeLimit{cmp.Or(int(p.batchBytes), standardBatchBytes), "give a larger --max-message-bytes, which the topic's max.message.bytes must allow"}
	if in.partitions == 0 {
		return flag
	}
	configs, _ := clientutil.TopicConfig(ctx, adm, in.topic) // a producer may lack the permission
	for _, c := range configs {
		n, _ := strconv.Atoi(c.MaybeValue())
		if c.Key == "max.message.bytes" && (p.batchBytes == 0 || n < flag.bytes && p.compression == "none") {
			return sizeLimit{min(max(n, 1<<10), MaxLine), fmt.Sprintf("raise the topic's limit: raftsman topic set --config max.message.bytes=SIZE %s", suggest.Operand(in.topic))}
		}
	}
	return flag
}
