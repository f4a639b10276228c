package census

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/model/config"
)

const resourcesPerRequest = 500

// A Resource is something that has settings.
type Resource struct {
	Type     kmsg.ConfigResourceType
	Name     string
	Settings []Setting // only those that somebody has chosen
	Err      error     // why they could not be read
}

// A Setting is in effect for a resource.
type Setting struct {
	Name, Value string
	Secret      bool // the cluster does not show the value
	Source      config.Source
}

// Kind returns a noun for the resource's type.
func (r Resource) Kind() string {
	switch r.Type {
	case kmsg.ConfigResourceTypeGroupConfig:
		return "group"
	case kmsg.ConfigResourceTypeClientMetrics:
		return "client metrics subscription"
	}
	return fmt.Sprintf("resource of type %d", r.Type)
}

// SettingNames returns the names of the resource's settings.
func (r Resource) SettingNames() (names []string) {
	for _, s := range r.Settings {
		names = append(names, s.Name)
	}
	return names
}

// OfMachine reports whether a broker setting says which machine the broker is, how large, or how it reaches the others.
// Each cluster has its own values.
func (s Setting) OfMachine() bool {
	switch s.Name {
	case "broker.id", "node.id", "broker.rack", "process.roles", "log.dir", "log.dirs", "metadata.log.dir",
		"listeners", "advertised.listeners", "listener.security.protocol.map", "max.connections", "queued.max.request.bytes":
		return true
	}
	return strings.HasPrefix(s.Name, "controller.") || strings.HasPrefix(s.Name, "inter.broker.") || strings.HasPrefix(s.Name, "zookeeper.")
}

func (c *Census) readBrokers(ctx context.Context, client *kgo.Client) error {
	resp, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}).RequestWith(ctx, client)
	if err != nil {
		return err
	}
	var wanted []kmsg.DescribeConfigsRequestResource
	for _, b := range resp.Brokers {
		wanted = append(wanted, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: fmt.Sprint(b.NodeID)})
	}
	brokers, err := describe(ctx, client, wanted)
	for _, b := range brokers {
		err = cmp.Or(err, b.Err)
	}
	if err == nil {
		c.Brokers = brokers
	}
	return err
}

// readResources takes every type that the cluster lists. A logger's level lasts only until its broker restarts.
func (c *Census) readResources(ctx context.Context, client *kgo.Client) error {
	listed, err := clientutil.ListConfigResources(ctx, client)
	if errors.Is(err, kerr.UnsupportedVersion) {
		return errors.New("only Kafka 4.1 and later list the settings of groups and client metrics")
	}
	if err != nil {
		return err
	}
	var wanted []kmsg.DescribeConfigsRequestResource
	for _, r := range listed {
		switch kind := kmsg.ConfigResourceType(r.Type); kind {
		case kmsg.ConfigResourceTypeTopic, kmsg.ConfigResourceTypeBroker, kmsg.ConfigResourceTypeBrokerLogger:
		default:
			wanted = append(wanted, kmsg.DescribeConfigsRequestResource{ResourceType: kind, ResourceName: r.Name})
		}
	}
	resources, err := describe(ctx, client, wanted)
	if err == nil {
		c.Resources = resources
	}
	return err
}

func describe(ctx context.Context, client *kgo.Client, wanted []kmsg.DescribeConfigsRequestResource) (all []Resource, _ error) {
	for some := range slices.Chunk(wanted, resourcesPerRequest) {
		resp, err := (&kmsg.DescribeConfigsRequest{Resources: some}).RequestWith(ctx, client)
		if err != nil {
			return nil, err
		}
		for _, r := range resp.Resources {
			all = append(all, resourceOf(r))
		}
	}
	slices.SortFunc(all, func(a, b Resource) int { return cmp.Or(cmp.Compare(a.Type, b.Type), cmp.Compare(a.Name, b.Name)) })
	return all, nil
}

func resourceOf(described kmsg.DescribeConfigsResponseResource) Resource {
	r := Resource{Type: described.ResourceType, Name: described.ResourceName, Err: clientutil.Code(described.ErrorCode, described.ErrorMessage)}
	for _, e := range described.Configs {
		source := config.Source(e.Source)
		unset := e.Value == nil && !e.IsSensitive // it has the source of a synonym
		inherited := r.Type == kmsg.ConfigResourceTypeGroupConfig && source != config.DynamicGroup
		if source != config.Default && !unset && !inherited {
			r.Settings = append(r.Settings, Setting{Name: e.Name, Value: *cmp.Or(e.Value, new("")), Secret: e.Value == nil, Source: source})
		}
	}
	slices.SortFunc(r.Settings, func(a, b Setting) int { return cmp.Compare(a.Name, b.Name) })
	return r
}
