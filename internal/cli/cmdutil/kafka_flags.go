package cmdutil

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/base/suggest"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/kafka"
)

// How long commands wait: a person sits in front of them.
const (
	dialTimeout  = 2 * time.Second  // of one broker, which may be dead or stopped
	pingTimeout  = 15 * time.Second // until one of them answers
	AdminTimeout = 30 * time.Second // a change: the winner and etcd may be slow

	BrokerTimeout = AdminTimeout / 4 // of one broker: one that hangs leaves time for others
)

// KafkaFlags say how to reach the cluster through the Kafka protocol.
type KafkaFlags struct{ found resolved }

func (k *KafkaFlags) Bind(cmd *cobra.Command) { bindAddresses(cmd, kafkaPort) }

// Addresses are the brokers that were given, or else those of the given HTTP addresses.
func (k *KafkaFlags) Addresses(cmd *cobra.Command) ([]string, error) {
	return k.found.addresses(cmd, kafkaPort)
}

// Connect returns a client that has reached a broker.
func (k *KafkaFlags) Connect(cmd *cobra.Command, opts ...kgo.Opt) (*kgo.Client, error) {
	brokers, err := k.Addresses(cmd)
	if err != nil {
		return nil, err
	}
	client, err := newKafkaClient(cmd, brokers, opts...)
	if err != nil {
		return nil, err
	}
	ctx, cancel := dial.WithTimeout(cmd.Context(), pingTimeout)
	defer cancel()
	if err := reachMajority(ctx, client, brokers); err != nil {
		client.Close()
		return nil, unreachable(ctx, strings.Join(brokers, ","), err)
	}
	return client, nil
}

func newKafkaClient(cmd *cobra.Command, brokers []string, opts ...kgo.Opt) (*kgo.Client, error) {
	opts = append([]kgo.Opt{
		kgo.SeedBrokers(brokers...), kgo.ClientID("raftsman-cli"), kgo.SoftwareNameAndVersion(kafka.OwnSoftware, softwareVersion()),
		kgo.RequestTimeoutOverhead(2 * time.Second), kgo.RetryTimeout(AdminTimeout),
		kgo.MetadataMinAge(250 * time.Millisecond),
	}, opts...)
	c, err := connectionOf(cmd.Context())
	if err != nil {
		return nil, err
	}
	client, err := c.profile.Kafka(c.open, append(opts, dial.FollowCoordinators())...)
	if err != nil {
		return nil, exitcode.Invalid(fmt.Errorf("--brokers %s: %w", strings.Join(brokers, ","), err))
	}
	return client, nil
}

// TryLogin connects to one broker with the profile's TLS settings, but as another user.
func TryLogin(ctx context.Context, broker, user, password, mechanism string) error {
	c, err := connectionOf(ctx)
	if err != nil {
		return err
	}
	other := c.profile
	other.User, other.Password, other.Mechanism = user, password, mechanism
	client, err := other.Kafka(c.open, kgo.SeedBrokers(broker), kgo.ClientID("raftsman-cli"))
	if err != nil {
		return err
	}
	defer client.Close()
	return client.Ping(ctx)
}

// unreachable says what to look at when no broker answers.
func unreachable(ctx context.Context, brokers string, err error) error {
	if missing := missingInProfile(ctx); missing != "" && closedByNode(err) {
		return fmt.Errorf("%s (the node at %s closed the connection: %w)", missing, brokers, err)
	}
	if hint := securityHint(ctx, err); hint != "" {
		return fmt.Errorf("can't reach the cluster at %s: %w; %s", brokers, err, hint)
	}
	return fmt.Errorf("can't reach the cluster at %s: %w; is it running? --brokers or RAFTSMAN_BROKERS name the nodes' Kafka addresses; raftsman dev starts a cluster on 127.0.0.1:9092", brokers, err)
}

// softwareVersion is the version as the protocol allows it.
func softwareVersion() string {
	return strings.Trim(strings.Map(func(r rune) rune {
		if r >= '0' && r <= '9' || r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r == '.' || r == '-' {
			return r
		}
		return '-'
	}, Version()), ".-")
}

// Admin runs f with an administrative client and a limited time.
func (k *KafkaFlags) Admin(cmd *cobra.Command, f func(ctx context.Context, adm *kadm.Client) error) error {
	return k.AdminWith(cmd, nil, func(ctx context.Context, adm *kadm.Client, _ *kgo.Client) error { return f(ctx, adm) })
}

// AwaitEtcd is for a client that changes settings, users, ACLs or quotas. Those requests carry no timeout, so the client
// has to outwait the node, which can then say that etcd has failed.
func AwaitEtcd() kgo.Opt { return kgo.RequestTimeoutOverhead(BrokerTimeout) }

// Change is Admin with AwaitEtcd.
func (k *KafkaFlags) Change(cmd *cobra.Command, f func(ctx context.Context, adm *kadm.Client) error) error {
	return k.AdminWith(cmd, []kgo.Opt{AwaitEtcd()}, func(ctx context.Context, adm *kadm.Client, _ *kgo.Client) error { return f(ctx, adm) })
}

// AdminWith is admin with options, and with the client below the administrative one.
func (k *KafkaFlags) AdminWith(cmd *cobra.Command, opts []kgo.Opt, f func(ctx context.Context, adm *kadm.Client, client *kgo.Client) error) error {
	defer output.Waiting(cmd, "the cluster")()
	client, err := k.Connect(cmd, opts...)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := dial.WithTimeout(cmd.Context(), AdminTimeout)
	defer cancel()
	adm := kadm.NewClient(client)
	adm.SetTimeoutMillis(int32(BrokerTimeout.Milliseconds()))
	return f(ctx, adm, client)
}

// Look makes a look of what asks through the Kafka protocol.
func (k *KafkaFlags) Look(cmd *cobra.Command, f func(ctx context.Context, adm *kadm.Client) (output.Frame, error)) func() (output.Frame, error) {
	return k.LookWith(cmd, func(ctx context.Context, adm *kadm.Client, _ *kgo.Client) (output.Frame, error) { return f(ctx, adm) })
}

// LookWith is Look with the client below the administrative one.
func (k *KafkaFlags) LookWith(cmd *cobra.Command, f func(context.Context, *kadm.Client, *kgo.Client) (output.Frame, error)) func() (output.Frame, error) {
	return func() (s output.Frame, err error) {
		err = k.AdminWith(cmd, nil, func(ctx context.Context, adm *kadm.Client, client *kgo.Client) error {
			s, err = f(ctx, adm, client)
			return err
		})
		return s, err
	}
}

// TopicMetadata describes a topic that must exist.
func TopicMetadata(ctx context.Context, adm *kadm.Client, name string) (kadm.TopicDetail, error) {
	m, err := adm.Metadata(ctx, name)
	if err != nil {
		return kadm.TopicDetail{}, fmt.Errorf("get topic %q: %w", name, err)
	}
	t, ok := m.Topics[name]
	if !ok {
		return t, UnknownTopic(ctx, adm, name)
	}
	return t, topicError(ctx, adm, name, t.Err)
}

// topicError says what is wrong with a topic, or nil.
func topicError(ctx context.Context, adm *kadm.Client, name string, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		return UnknownTopic(ctx, adm, name)
	}
	return fmt.Errorf("topic %q: %w", name, err)
}

// errNoTopic is in the errors of noTopic.
var errNoTopic = errors.New("does not exist")

// UnknownTopic says that there is no such topic, and which one may be meant.
func UnknownTopic(ctx context.Context, adm *kadm.Client, name string) error {
	all, _ := adm.ListTopicsWithInternal(ctx) // without them nothing is suggested
	return NoTopic(name, all.Names())
}

func NoTopic(name string, names []string) error {
	if near := suggest.NearestName(name, names); near != "" {
		return exitcode.Refusef("topic %q %w; did you mean %q? raftsman topic list shows all", name, errNoTopic, near)
	}
	return exitcode.Refusef("topic %q %w; raftsman topic list shows all", name, errNoTopic)
}

// creationTimeout is how long a topic may be unknown after it was asked for: a
// node says so at once, and begins to create it if it does that.
const creationTimeout = time.Second

// EnsureTopic returns a topic's number of partitions. A topic that does not
// exist is created if the cluster creates topics by itself.
func EnsureTopic(ctx context.Context, client *kgo.Client, name string) (partitions int32, err error) {
	ctx, cancel := dial.WithTimeout(ctx, AdminTimeout)
	defer cancel()
	req := kmsg.NewPtrMetadataRequest()
	req.AllowAutoTopicCreation = true
	topic := kmsg.NewMetadataRequestTopic()
	topic.Topic = kmsg.StringPtr(name)
	req.Topics = append(req.Topics, topic)
	for began := time.Now(); ; {
		resp, err := req.RequestWith(ctx, client)
		if err != nil {
			return 0, fmt.Errorf("get topic %q: %w", name, err)
		}
		if len(resp.Topics) != 1 {
			return 0, fmt.Errorf("asked for topic %q, got %d topics", name, len(resp.Topics))
		}
		err = kerr.ErrorForCode(resp.Topics[0].ErrorCode)
		switch {
		case errors.Is(err, kerr.UnknownTopicOrPartition):
			if time.Since(began) > creationTimeout {
				return 0, fmt.Errorf("%w, raftsman topic create %s creates it", UnknownTopic(ctx, kadm.NewClient(client), name), suggest.Operand(name))
			}
		case errors.Is(err, kerr.LeaderNotAvailable): // being created
		case err != nil:
			return 0, fmt.Errorf("topic %q: %w", name, err)
		default:
			return int32(len(resp.Topics[0].Partitions)), nil
		}
		select {
		case <-ctx.Done():
			return 0, fmt.Errorf("topic %q is being created and has no leader yet: %w", name, err)
		case <-time.After(100 * time.Millisecond):
		}
	}
}
