package kafka

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// DescribeConfigs (key 32)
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
var describeConfigsAPI = declaration{
	handler:  synchronous((*controlServer).describeConfigs),
	versions: versions(0, 4),
	shape:    mustShape("[{ 1 s [s] }] 1@1+ 1@3+"),
	area:     administrationArea,
	rule:     rule{topic: auth.DescribeConfigs, group: auth.DescribeConfigs, cluster: auth.DescribeConfigs},
	audit:    notAudited,
	route:    route{to: ToCustomRoute, repeatable: true},
	refusal:  noRefusal,
	confirm:  notForGroups,
	minority: mayShowOldSettings,

	responseShape: mustShape("4 [{ 2 s 1 s [{ s s 1 1@0-0 1@1+ 1 [{ s s 1 }]@1+ 1@3+ s@3+ }] }]"),
}

func (s *controlServer) describeConfigs(_ context.Context, x *exchange, req *kmsg.DescribeConfigsRequest) *kmsg.DescribeConfigsResponse {
	resp := kmsg.NewPtrDescribeConfigsResponse()
	seen := make(once[backend.ConfigResource])
	for i := range req.Resources {
		r := &req.Resources[i]
		rr := kmsg.NewDescribeConfigsResponseResource()
		rr.ResourceType = r.ResourceType
		rr.ResourceName = r.ResourceName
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
		s.unexpected(x, r.ResourceName, err)
		rr.ErrorCode, rr.ErrorMessage = codeOf(err), messageOf(err)
		if r.ResourceType == kmsg.ConfigResourceTypeTopic {
			s.addTopicTags(req, &rr, err)
		}
		for j := range entries {
			if len(r.ConfigNames) == 0 || slices.Contains(r.ConfigNames, entries[j].Def.Name) {
				rr.Configs = append(rr.Configs, describeConfig(&entries[j], req))
			}
		}
		if err := checkValueLengths(rr.Configs); err != nil {
			rr.ErrorCode = codeOf(err)
			rr.ErrorMessage = messageOf(err)
			rr.Configs = nil
		}
		resp.Resources = append(resp.Resources, rr)
	}
	return resp
}

// addTopicTags adds the private fields that a request asks for. err is the result of describing the topic.
func (s *controlServer) addTopicTags(req *kmsg.DescribeConfigsRequest, topic *kmsg.DescribeConfigsResponseResource, err error) {
	mayBeMirrored := err == nil || errors.Is(err, kerr.UnknownTopicOrPartition)
	if mayBeMirrored && tagged.WantMirror.In(req) {
		if hold := s.backend.MirrorHold(topic.ResourceName); hold.Mirror != "" {
			tagged.Mirror.Set(topic, hold)
		}
	}
	if err != nil || !tagged.WantFactor.In(req) {
		return
	}
	info, ok := s.backend.TopicSummary(topic.ResourceName)
	if !ok {
		return
	}
	tagged.Factor.Set(topic, uint16(info.Factor))
	if info.Provisional {
		tagged.ProvisionalFactor.Mark(topic)
	}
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
	c.Name = e.Def.Name
	c.ReadOnly = e.Def.ReadOnly
	if !e.Null {
		c.Value = &e.Value
	}
	c.Source = kmsg.ConfigSource(e.Source)
	c.ConfigType = kmsg.ConfigType(e.Def.Type)
	c.IsDefault = e.Source == config.Default
	if e.Author != "" {
		tagged.DescribedAuthor.Set(&c, e.Author)
	}
	if req.IncludeSynonyms {
		for i := range e.Synonyms {
			v := kmsg.NewDescribeConfigsResponseResourceConfigConfigSynonym()
			v.Name = e.Synonyms[i].Name
			v.Value = &e.Synonyms[i].Value
			v.Source = kmsg.ConfigSource(e.Synonyms[i].Source)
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
