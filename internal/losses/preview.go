package losses

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/kafka/clientutil"
	"github.com/raftsman/raftsman/internal/kafka/config"
)

// previewTimeout leaves time for the change itself.
const previewTimeout = 8 * time.Second

// Preview returns the warnings for a change of one resource's settings, in which nil unsets a value. It changes
// nothing. A failure becomes a warning too, and an invalid change has none, because the node will refuse it.
func Preview(ctx context.Context, client *kgo.Client, of clientutil.ConfigResource, values map[string]*string) []string {
	ctx, cancel := context.WithTimeout(ctx, previewTimeout)
	defer cancel()
	p := preview{node: anyNode{client}, before: State{Brokers: NewBrokers(), Topics: map[string]Settings{}, Groups: map[string]Settings{}}}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if values[name] == nil {
			p.change.Ops = append(p.change.Ops, config.Op{Kind: config.Delete, Name: name})
		} else if name != config.ReplicationFactor {
			p.change.Ops = append(p.change.Ops, config.Op{Name: name, Value: *values[name]})
		}
	}
	var after State
	var err error
	switch of.Type {
	case kmsg.ConfigResourceTypeTopic:
		after, err = p.ofTopic(ctx, of.Name, values[config.ReplicationFactor])
	case kmsg.ConfigResourceTypeGroupConfig:
		after, err = p.ofGroup(ctx, of.Name)
	default:
		after, err = p.ofBrokers(ctx, client, of.Name)
	}
	switch {
	case errors.As(err, new(config.Invalid)):
		return nil
	case err != nil:
		return []string{fmt.Sprintf("it is unknown whether this change loses anything, because the present settings cannot be read: %v", err)}
	}
	return append(Describe(Between(p.before, after)), Overrides(p.before.Brokers, after.Brokers, after.Topics)...)
}

type preview struct {
	node   kmsg.Requestor
	change config.Change
	before State
}

// anyNode keeps a request's tagged fields, which franz-go drops from the types that it knows.
type anyNode struct{ client *kgo.Client }

func (n anyNode) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	return n.client.Request(ctx, struct{ kmsg.Request }{req})
}

// read adds topics or groups to the state. Those that are hidden or gone count as having no settings.
func (p *preview) read(ctx context.Context, kind kmsg.ConfigResourceType, names ...string) error {
	return Read(ctx, p.node, p.before.Brokers, kind, names, func(d *Description) error {
		err := clientutil.Code(d.ErrorCode, d.ErrorMessage)
		switch {
		case errors.Is(err, kerr.UnknownTopicOrPartition), errors.Is(err, kerr.TopicAuthorizationFailed), errors.Is(err, kerr.GroupAuthorizationFailed):
			return nil
		case kind == kmsg.ConfigResourceTypeGroupConfig:
			p.before.Groups[d.ResourceName] = Own(d, config.DynamicGroup, config.Group)
		default:
			own := Own(d, config.DynamicTopic, config.Topic)
			if factor, known := clientutil.FactorOf(d); known {
				own[config.ReplicationFactor] = strconv.Itoa(factor.Replicas)
			}
			p.before.Topics[d.ResourceName] = own
		}
		return err
	})
}

func (p *preview) ofTopic(ctx context.Context, name string, factor *string) (State, error) {
	if err := p.read(ctx, kmsg.ConfigResourceTypeTopic, name); err != nil {
		return State{}, err
	}
	next, err := p.before.Brokers.AlterTopic(p.before.Topics[name], p.change)
	if err == nil && factor != nil {
		next[config.ReplicationFactor] = *factor
	}
	return State{Brokers: p.before.Brokers, Topics: map[string]Settings{name: next}}, err
}

// ofGroup leaves the validation to the node, because the brokers' bounds are not part of a group's description.
func (p *preview) ofGroup(ctx context.Context, name string) (State, error) {
	err := p.read(ctx, kmsg.ConfigResourceTypeGroupConfig, name)
	next := Settings{}
	maps.Copy(next, p.before.Groups[name])
	for _, op := range p.change.Ops {
		if delete(next, op.Name); op.Kind == config.Set {
			next[op.Name] = op.Value
		}
	}
	return State{Brokers: p.before.Brokers, Groups: map[string]Settings{name: next}}, err
}

// ofBrokers reads topics and groups only if they can inherit something from the change.
func (p *preview) ofBrokers(ctx context.Context, client *kgo.Client, node string) (after State, _ error) {
	ofTopics := slices.ContainsFunc(p.change.Ops, func(op config.Op) bool { return config.IsTopicDefault(op.Name) })
	req := kmsg.NewPtrMetadataRequest()
	if !ofTopics {
		req.Topics = []kmsg.MetadataRequestTopic{}
	}
	metadata, err := req.RequestWith(ctx, client)
	if err != nil {
		return after, err
	}
	id, source := cmp.Or(node, fmt.Sprint(metadata.ControllerID)), config.DynamicBroker
	if node == "" {
		source = config.DynamicDefaultBroker
	}
	p.node = client.Broker(int(config.Number(id)))
	if err := Read(ctx, p.node, p.before.Brokers, kmsg.ConfigResourceTypeBroker, []string{id}, func(d *Description) error {
		return clientutil.Code(d.ErrorCode, d.ErrorMessage)
	}); err != nil {
		return after, err
	}
	var topics, groups []string
	for _, t := range metadata.Topics {
		if t.Topic != nil && !t.IsInternal {
			topics = append(topics, *t.Topic)
		}
	}
	if slices.ContainsFunc(p.change.Ops, func(op config.Op) bool { return config.ForShares(op.Name) }) {
		groups, err = clientutil.ConfiguredGroups(ctx, p.node)
	}
	if err = cmp.Or(err, p.read(ctx, kmsg.ConfigResourceTypeTopic, topics...), p.read(ctx, kmsg.ConfigResourceTypeGroupConfig, groups...)); err != nil {
		return after, err
	}
	p.before.Topics[""], p.before.Groups[""] = nil, nil
	after = p.before
	layer := after.Brokers[slices.IndexFunc(after.Brokers, func(l config.Layer) bool { return l.Source == source })]
	next, err := after.Brokers.AlterBroker(layer.Values, p.change)
	after.Brokers = after.Brokers.With(source, next)
	return after, err
}
