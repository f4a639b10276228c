package inventory

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A reader adds the facts of one API.
type reader func(*survey, context.Context) error

// readers decides about each API whose name has Describe or List in it. An API without a reader shows nothing that
// a copy could keep, or nothing that the other readers miss.
var readers = map[kmsg.Key]reader{
	kmsg.ListOffsets:                  (*survey).readTopics,
	kmsg.DescribeConfigs:              (*survey).readConfigs,
	kmsg.ListConfigResources:          (*survey).readListedConfigs,
	kmsg.ListGroups:                   (*survey).readGroups,
	kmsg.DescribeShareGroupOffsets:    (*survey).readShareOffsets,
	kmsg.DescribeACLs:                 (*survey).readACLs,
	kmsg.DescribeUserSCRAMCredentials: (*survey).readUsers,
	kmsg.DescribeClientQuotas:         (*survey).readQuotas,
	kmsg.ListTransactions:             (*survey).readTransactions,
	kmsg.DescribeDelegationToken:      (*survey).readTokens,

	// Members and producers
	kmsg.DescribeGroups: nil, kmsg.ConsumerGroupDescribe: nil, kmsg.ShareGroupDescribe: nil, kmsg.StreamsGroupDescribe: nil,
	kmsg.DescribeProducers: nil, kmsg.DescribeTransactions: nil,
	// Machines, and where replicas are
	kmsg.DescribeCluster: nil, kmsg.DescribeQuorum: nil, kmsg.DescribeLogDirs: nil, kmsg.ListPartitionReassignments: nil,
	kmsg.DescribeTopicPartitions: nil,
}

// A survey is one run of Take.
type survey struct {
	client   *kgo.Client
	admin    *kadm.Client
	metadata *kmsg.MetadataResponse // without internal topics
	facts    Inventory
}

// Take describes a cluster, in which the client must be allowed to describe everything. It fails if the cluster has
// an API that describes something unknown to this package. It caches nothing, so a test can repeat it.
func Take(ctx context.Context, client *kgo.Client) (Inventory, error) {
	s := &survey{client: client, admin: kadm.NewClient(client), facts: Inventory{}}
	versions, err := kmsg.NewPtrApiVersionsRequest().RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	if err := s.readMetadata(ctx); err != nil {
		return nil, err
	}
	for _, api := range versions.ApiKeys {
		key := kmsg.Key(api.ApiKey)
		read, decided := readers[key]
		if !decided && (strings.Contains(key.Name(), "Describe") || strings.Contains(key.Name(), "List")) {
			return nil, fmt.Errorf("the cluster has the API %s: add it to the readers of package inventory", key.Name())
		}
		if read == nil {
			continue
		}
		if err := read(s, ctx); err != nil && !turnedOff(err) {
			return nil, fmt.Errorf("%s: %w", key.Name(), err)
		}
	}
	return s.facts, nil
}

func turnedOff(err error) bool {
	return errors.Is(err, kerr.SecurityDisabled) || errors.Is(err, kerr.DelegationTokenAuthDisabled) || errors.Is(err, kerr.DelegationTokenRequestNotAllowed)
}

func (s *survey) add(kind, subject, detail string, value any) {
	s.facts[Fact{Kind: kind, Subject: subject, Detail: detail}] = Value{Text: fmt.Sprint(value)}
}
