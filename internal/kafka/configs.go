package kafka

import (
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// The configuration APIs (keys 32, 33 and 44) name resources by a type and a
// name: topics; groups; brokers by number, or without a name all of them together. A
// broker's own configuration is that broker's to tell and change: clients send
// such a request there.

// configured is the resource whose ACLs guard a configuration.
func configured(kind kmsg.ConfigResourceType, name string) auth.Resource {
	switch kind {
	case kmsg.ConfigResourceTypeTopic:
		return auth.Topic(name)
	case kmsg.ConfigResourceTypeGroupConfig:
		return auth.Group(name)
	}
	return auth.Cluster()
}

// describer returns whether a request's caller may learn of a topic or group. Whoever may read a group's
// settings knows its name.
func (s *controlServer) describer(x *exchange) func(auth.Resource) bool {
	return func(r auth.Resource) bool {
		readsGroup := r.Type == auth.GroupType && s.opts.Gate.Permits(x.caller, auth.DescribeConfigs, r)
		return readsGroup || s.opts.Gate.Permits(x.caller, auth.Describe, r)
	}
}

// authorizeDeadLetters requires write permission on the dead-letter topic that a change sets, because
// the nodes then write to it on the caller's behalf. The group may subscribe to any topic later, so read permission
// is checked when records are copied. For that the caller becomes the author, unless it may change ACLs anyway.
func (s *controlServer) authorizeDeadLetters(x *exchange, c *backend.ConfigChange) error {
	if c.Resource.Type == backend.ConfigGroup && !s.opts.Gate.Granted(x.caller, auth.Alter, auth.Cluster()) {
		c.Authors = map[string]string{config.DeadLetterTopic: x.caller.Author(), config.DeadLetterCopy: x.caller.Author()}
	}
	for _, op := range c.Ops {
		topic := strings.TrimSpace(op.Value)
		setsDeadLetterTopic := op.Kind == config.Set && op.Name == config.DeadLetterTopic && topic != ""
		if c.Resource.Type == backend.ConfigGroup && setsDeadLetterTopic {
			return s.opts.Gate.Authorize(x.caller, x.api.name, auth.Write, auth.Topic(topic))
		}
	}
	return nil
}

// configResource checks a resource that a client named.
func (s *controlServer) configResource(kind kmsg.ConfigResourceType, name string) (backend.ConfigResource, error) {
	r := backend.ConfigResource{Type: int8(kind), Name: name}
	switch r.Type {
	case backend.ConfigTopic:
		if err := checkTopicName(name); err != nil {
			return r, err
		}
		if _, ok := s.backend.TopicSummary(name); !ok {
			return r, backend.Errorf(kerr.UnknownTopicOrPartition, "The topic '%s' does not exist.", name)
		}
	case backend.ConfigBroker:
		if name == "" {
			return r, nil
		}
		id, err := strconv.ParseInt(name, 10, 32)
		if err != nil {
			return r, backend.Errorf(kerr.InvalidRequest, "Broker id must be an integer, but it is: %s", name)
		}
		if int32(id) != s.backend.NodeID() {
			return r, backend.Errorf(kerr.InvalidRequest, "Unexpected broker id, expected %d or empty string, but received %s", s.backend.NodeID(), name)
		}
		r.Name = strconv.FormatInt(id, 10) // not 01, or +1
	case backend.ConfigGroup:
		if name == "" || len(name) > config.MaxGroupName {
			return r, backend.Errorf(kerr.InvalidRequest, "A group with configurations needs a name of 1 to %d bytes.", config.MaxGroupName)
		}
	case int8(kmsg.ConfigResourceTypeClientMetrics):
		return r, backend.Errorf(kerr.InvalidRequest, "raftsman has no client telemetry: read metrics from the clients themselves")
	case int8(kmsg.ConfigResourceTypeBrokerLogger):
		return r, backend.Errorf(kerr.InvalidRequest, "Log levels can't be read or changed while the node runs: there are no broker loggers")
	default:
		return r, backend.Errorf(kerr.InvalidRequest, "Unsupported resource type %d: topics (%d), brokers (%d) and groups (%d) have configurations", r.Type, backend.ConfigTopic, backend.ConfigBroker, backend.ConfigGroup)
	}
	return r, nil
}

// resources collects the changes of a request, and refuses a resource that is
// named more than once.
type resources struct {
	changes []backend.ConfigChange
	at      []int // their places in the response
	named   map[backend.ConfigResource]int
}

// again says that a resource was named more than once.
func (r *resources) again(kind kmsg.ConfigResourceType, name string) error {
	if r.named[backend.ConfigResource{Type: int8(kind), Name: name}] > 1 {
		return backend.Errorf(kerr.InvalidRequest, "Each resource must appear at most once.")
	}
	return nil
}

func (r *resources) count(kind kmsg.ConfigResourceType, name string) {
	if r.named == nil {
		r.named = make(map[backend.ConfigResource]int)
	}
	r.named[backend.ConfigResource{Type: int8(kind), Name: name}]++
}

func (r *resources) add(place int, c backend.ConfigChange) {
	r.changes, r.at = append(r.changes, c), append(r.at, place)
}

// configOp reads one operation of a request. Setting a broker configuration to the null that
// DescribeConfigs returns for it, or to an empty value, deletes it.
func configOp(resource kmsg.ConfigResourceType, kind config.OpKind, name string, value *string) (config.Op, error) {
	op := config.Op{Kind: kind, Name: name}
	if value != nil {
		op.Value = *value
	}
	switch {
	case kind < config.Set || kind > config.Subtract:
		return op, backend.Errorf(kerr.InvalidRequest, "Unknown operation type %d for configuration %s", int8(kind), name)
	case kind == config.Set && resource == kmsg.ConfigResourceTypeBroker && config.Unsets(name, op.Value):
		op.Kind = config.Delete
	case value == nil && kind != config.Delete:
		return op, backend.Errorf(kerr.InvalidRequest, "Null value not supported for : %s", name)
	}
	return op, nil
}

// checkConfigNames refuses a configuration that is named twice, in a topic's or
// broker's change.
func checkConfigNames(ops []config.Op) error {
	seen := make(map[string]bool, len(ops))
	for _, op := range ops {
		if seen[op.Name] {
			return backend.Errorf(kerr.InvalidRequest, "Error due to duplicate config keys: %s", op.Name)
		}
		seen[op.Name] = true
	}
	return nil
}

// auditedSetting describes a setting for the audit log. It leaves out a value that was refused, which may be one of
// Kafka's passwords.
func auditedSetting(name string, value *string, code int16) string {
	if value == nil || code != 0 {
		return name
	}
	return name + "=" + *value
}
