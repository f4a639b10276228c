package kafka

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/security/auth"
)

var errRegistryTopic = backend.Errorf(kerr.InvalidTopicException, "%s belongs to the schema registry: use raftsman schema, or the registry's API", config.SchemasTopic)

// refuseRegistry keeps clients from writing to the schema registry's topic, trimming it and growing it.
func (s *controlServer) refuseRegistry(topic string) error {
	if topic != config.SchemasTopic {
		return nil
	}
	if info, _ := s.backend.TopicSummary(topic); config.IsRegistry(topic, info.Config) {
		return errRegistryTopic
	}
	return nil
}

// reservedForRegistry reports whether a new topic of this name would be in the schema registry's way.
func (s *controlServer) reservedForRegistry(topic string) bool {
	return topic == config.SchemasTopic && s.opts.Level != nil && s.opts.Level() >= featurelevel.Registry
}

// authorizeRegistry guards the creation and deletion of the schema registry's topic, which affect all applications.
func (x *exchange) authorizeRegistry() error {
	return x.conn.srv.opts.Gate.Authorize(x.caller, x.api.name, auth.Alter, auth.Cluster())
}
