package kafka

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/model/config"
)

// DescribeConfigs (key 32), versions 0-4
//
//	1    where a value comes from, and on request its synonyms (KIP-226)
//	3    type, and on request documentation (KIP-569)
//	4    flexible
//
// Every configuration is told, set or not, or those that are named; names that
// are unknown are left out. What was not set and has no default is null.
// Nothing is sensitive: passwords are no configurations here. A broker
// describes itself, and with an empty name what was set for all brokers. A group
// has configurations whether it exists or not.

func (s *controlServer) describeConfigs(_ context.Context, x *exchange, req *kmsg.DescribeConfigsRequest) *kmsg.DescribeConfigsResponse {
	resp := kmsg.NewPtrDescribeConfigsResponse()
	seen := make(once[backend.ConfigResource])
	for i := range req.Resources {
		r := &req.Resources[i]
		rr := kmsg.NewDescribeConfigsResponseResource()
		rr.ResourceType, rr.ResourceName = r.ResourceType, r.ResourceName
		resource, err := s.configResource(r.ResourceType, r.ResourceName)
		if !seen.first(resource) {
			continue
		}
		var entries []config.Entry
		if denied := x.authorize(configured(r.ResourceType, r.ResourceName)); denied != nil {
			err = denied
		} else if err == nil {
			entries, err = s.backend.DescribeConfigs(resource)
		}
		if r.ResourceType == kmsg.ConfigResourceTypeTopic && (err == nil || errors.Is(err, kerr.UnknownTopicOrPartition)) && clientutil.AsksForMirror(req) {
			s.backend.MirrorHold(r.ResourceName).AddTo(&rr)
		}
		s.unexpected(x, r.ResourceName, err)
		rr.ErrorCode, rr.ErrorMessage = codeOf(err), messageOf(err)
		if err == nil && resource.Type == backend.ConfigTopic && clientutil.AsksForFactor(req) {
			if t, ok := s.backend.TopicSummary(resource.Name); ok {
				clientutil.SetFactor(&rr, clientutil.Factor{Replicas: int(t.Factor), Provisional: t.Provisional})
			}
		}
		for j := range entries {
			if len(r.ConfigNames) == 0 || slices.Contains(r.ConfigNames, entries[j].Def.Name) {
				rr.Configs = append(rr.Configs, describeConfig(&entries[j], req))
			}
		}
		if err := checkValueLengths(rr.Configs); err != nil {
			rr.ErrorCode, rr.ErrorMessage, rr.Configs = codeOf(err), messageOf(err), nil
		}
		resp.Resources = append(resp.Resources, rr)
	}
	return resp
}

// checkValueLengths refuses a value that no response can hold. It was stored by hand, or up to release 0.5.0.
func checkValueLengths(configs []kmsg.DescribeConfigsResponseResourceConfig) error {
	for _, c := range configs {
		values := []*string{c.Value}
		for _, synonym := range c.ConfigSynonyms {
			values = append(values, synonym.Value)
		}
		if slices.ContainsFunc(values, func(v *string) bool { return v != nil && len(*v) > MaxString }) {
			return backend.Errorf(kerr.InvalidConfig, "the value of %s exceeds the Kafka protocol's limit of %d bytes: set a shorter one, or delete it", c.Name, MaxString)
		}
	}
	return nil
}

func describeConfig(e *config.Entry, req *kmsg.DescribeConfigsRequest) kmsg.DescribeConfigsResponseResourceConfig {
	c := kmsg.NewDescribeConfigsResponseResourceConfig()
	c.Name, c.ReadOnly = e.Def.Name, e.Def.ReadOnly
	if !e.Null {
		c.Value = &e.Value
	}
	c.Source, c.ConfigType = kmsg.ConfigSource(e.Source), kmsg.ConfigType(e.Def.Type)
	c.IsDefault = e.Source == config.Default
	clientutil.SetAuthor(&c.UnknownTags, e.Author)
	if req.IncludeSynonyms {
		for i := range e.Synonyms {
			v := kmsg.NewDescribeConfigsResponseResourceConfigConfigSynonym()
			v.Name, v.Value, v.Source = e.Synonyms[i].Name, &e.Synonyms[i].Value, kmsg.ConfigSource(e.Synonyms[i].Source)
			c.ConfigSynonyms = append(c.ConfigSynonyms, v)
		}
	}
	if req.IncludeDocumentation {
		doc := e.Def.Doc
		if e.Def.Inert != "" {
			doc += " Without effect: " + e.Def.Inert + "."
		}
		c.Documentation = &doc
	}
	return c
}
