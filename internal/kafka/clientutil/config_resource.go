package clientutil

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// ConfigResource is a broker or a group with settings. A broker's name is its id, or "" for all brokers.
type ConfigResource struct {
	Type kmsg.ConfigResourceType
	Name string
}

// Describe returns the named settings, or without names all of them.
func (r ConfigResource) Describe(ctx context.Context, client kmsg.Requestor, names []string) ([]kmsg.DescribeConfigsResponseResourceConfig, error) {
	resource := kmsg.DescribeConfigsRequestResource{ResourceType: r.Type, ResourceName: r.Name}
	if len(names) > 0 {
		resource.ConfigNames = names
	}
	req := kmsg.DescribeConfigsRequest{Version: 4, Resources: []kmsg.DescribeConfigsRequestResource{resource}}
	resp, err := req.RequestWith(ctx, client)
	if err != nil || len(resp.Resources) != 1 {
		return nil, cmp.Or(err, errNoAnswer)
	}
	return resp.Resources[0].Configs, Code(resp.Resources[0].ErrorCode, resp.Resources[0].ErrorMessage)
}

// Alter changes some settings atomically, and leaves the others. A nil value resets its setting.
func (r ConfigResource) Alter(ctx context.Context, client kmsg.Requestor, values map[string]*string, validateOnly bool) error {
	return r.AlterFor(ctx, client, values, nil, validateOnly)
}

// AlterFor is Alter for a group's settings that others have chosen. authors are those of GroupConfig.
func (r ConfigResource) AlterFor(ctx context.Context, client kmsg.Requestor, values map[string]*string, authors map[string]string, validateOnly bool) error {
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: r.Type, ResourceName: r.Name}
	for _, c := range ConfigChanges(values) {
		change := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: c.Name, Value: c.Value}
		if c.Value == nil {
			change.Op = kmsg.IncrementalAlterConfigOpDelete
		}
		SetAuthor(&change.UnknownTags, authors[c.Name])
		resource.Configs = append(resource.Configs, change)
	}
	req := kmsg.IncrementalAlterConfigsRequest{Version: 1, ValidateOnly: validateOnly, Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}}
	resp, err := req.RequestWith(ctx, client)
	if err != nil || len(resp.Resources) != 1 {
		return cmp.Or(err, errNoAnswer)
	}
	return Code(resp.Resources[0].ErrorCode, resp.Resources[0].ErrorMessage)
}
