package inventory

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func (s *survey) readMetadata(ctx context.Context) (err error) {
	s.metadata, err = kmsg.NewPtrMetadataRequest().RequestWith(ctx, s.client)
	if err != nil {
		return err
	}
	s.metadata.Topics = slices.DeleteFunc(s.metadata.Topics, func(t kmsg.MetadataResponseTopic) bool { return t.IsInternal })
	return nil
}

func (s *survey) readTopics(ctx context.Context) error {
	var names []string
	for _, t := range s.metadata.Topics {
		if err := kerr.ErrorForCode(t.ErrorCode); err != nil {
			return fmt.Errorf("topic %s: %w", *t.Topic, err)
		}
		names = append(names, *t.Topic)
		s.add("topic", *t.Topic, "partitions", len(t.Partitions))
		s.add("topic", *t.Topic, "replicas", len(t.Partitions[0].Replicas))
	}
	if len(names) == 0 {
		return nil
	}
	for bound, list := range map[string]func(context.Context, ...string) (kadm.ListedOffsets, error){"start": s.admin.ListStartOffsets, "end": s.admin.ListEndOffsets} {
		listed, err := list(ctx, names...)
		if err := cmp.Or(err, listed.Error()); err != nil {
			return err
		}
		listed.Each(func(o kadm.ListedOffset) {
			s.add("partition", o.Topic, fmt.Sprint(bound, " of ", o.Partition), o.Offset)
		})
	}
	return nil
}

// readConfigs reads the settings in effect for each topic, and for the broker with the lowest id.
func (s *survey) readConfigs(ctx context.Context) error {
	first := slices.MinFunc(s.metadata.Brokers, func(a, b kmsg.MetadataResponseBroker) int { return cmp.Compare(a.NodeID, b.NodeID) })
	err := s.readConfig(ctx, "broker-config", kmsg.ConfigResourceTypeBroker, fmt.Sprint(first.NodeID))
	for _, t := range s.metadata.Topics {
		err = cmp.Or(err, s.readConfig(ctx, "topic-config", kmsg.ConfigResourceTypeTopic, *t.Topic))
	}
	return err
}

// readListedConfigs reads the settings of all other resources that the cluster lists.
func (s *survey) readListedConfigs(ctx context.Context) error {
	resp, err := kmsg.NewPtrListConfigResourcesRequest().RequestWith(ctx, s.client)
	if err != nil {
		return err
	}
	err = kerr.ErrorForCode(resp.ErrorCode)
	for _, r := range resp.ConfigResources {
		switch kind := kmsg.ConfigResourceType(r.Type); kind {
		case kmsg.ConfigResourceTypeTopic, kmsg.ConfigResourceTypeBroker, kmsg.ConfigResourceTypeBrokerLogger:
		case kmsg.ConfigResourceTypeGroupConfig:
			err = cmp.Or(err, s.readConfig(ctx, "group-config", kind, r.Name))
		case kmsg.ConfigResourceTypeClientMetrics:
			err = cmp.Or(err, s.readConfig(ctx, "client-metrics-config", kind, r.Name))
		default:
			return fmt.Errorf("resource %q has the unknown type %d", r.Name, r.Type)
		}
	}
	return err
}

func (s *survey) readConfig(ctx context.Context, kind string, of kmsg.ConfigResourceType, name string) error {
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.IncludeSynonyms = true
	req.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: of, ResourceName: name}}
	resp, err := req.RequestWith(ctx, s.client)
	if err != nil {
		return err
	}
	if of == kmsg.ConfigResourceTypeBroker {
		name = ""
	}
	for _, r := range resp.Resources {
		if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
			return fmt.Errorf("%s %q: %w", kind, name, err)
		}
		for _, e := range r.Configs {
			value := Value{Text: *cmp.Or(e.Value, new("(null)")), Default: e.Source == kmsg.ConfigSourceDefaultConfig}
			own := e.Source == kmsg.ConfigSourceDynamicTopicConfig || e.Source == kmsg.ConfigSourceGroupConfig
			if !own && !value.Default && len(e.ConfigSynonyms) > 0 {
				value.From = e.ConfigSynonyms[0].Name
			}
			s.facts[Fact{Kind: kind, Subject: name, Detail: e.Name}] = value
		}
	}
	return nil
}
