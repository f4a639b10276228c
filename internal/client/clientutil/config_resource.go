package clientutil

import (
	"cmp"
	"context"

	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ConfigResource is a topic, a broker or a group with settings. A broker's name is its id, or "" for all brokers.
type ConfigResource struct {
	Type kmsg.ConfigResourceType
	Name string
}

// TopicResource returns a topic as a ConfigResource.
func TopicResource(name string) ConfigResource {
	return ConfigResource{Type: kmsg.ConfigResourceTypeTopic, Name: name}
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
	_, err := SendAlteration(ctx, client, r.Alteration(values, authors), validateOnly)
	return err
}

// Alteration returns the resource's part of a request of AlterFor.
func (r ConfigResource) Alteration(values map[string]*string, authors map[string]string) kmsg.IncrementalAlterConfigsRequestResource {
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: r.Type, ResourceName: r.Name}
	for _, c := range ConfigChanges(values) {
		change := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: c.Name, Value: c.Value}
		if c.Value == nil {
			change.Op = kmsg.IncrementalAlterConfigOpDelete
		}
		if author := authors[c.Name]; author != "" {
			tagged.KeptAuthor.Set(&change, author)
		}
		resource.Configs = append(resource.Configs, change)
	}
	return resource
}

// SendAlteration changes one resource. It returns the node's result also with the error that the result has.
func SendAlteration(ctx context.Context, client kmsg.Requestor, resource kmsg.IncrementalAlterConfigsRequestResource, validateOnly bool) (result kmsg.IncrementalAlterConfigsResponseResource, _ error) {
	req := kmsg.IncrementalAlterConfigsRequest{Version: 1, ValidateOnly: validateOnly, Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}}
	resp, err := req.RequestWith(ctx, client)
	if err != nil || len(resp.Resources) != 1 {
		return result, cmp.Or(err, errNoAnswer)
	}
	result = resp.Resources[0]
	return result, Code(result.ErrorCode, result.ErrorMessage)
}

// ListConfigResources lists the resources of some types that have settings, or without a type all. It fails with
// kerr.UnsupportedVersion before Kafka 4.1.
func ListConfigResources(ctx context.Context, client kmsg.Requestor, types ...kmsg.ConfigResourceType) ([]kmsg.ListConfigResourcesResponseConfigResource, error) {
	req := kmsg.NewPtrListConfigResourcesRequest()
	for _, t := range types {
		req.ResourceTypes = append(req.ResourceTypes, int8(t))
	}
	resp, err := req.RequestWith(ctx, client)
	if lacksAPI(err) || err == nil && resp.Version == 0 {
		return nil, kerr.UnsupportedVersion
	}
	if err != nil {
		return nil, err
	}
	return resp.ConfigResources, kerr.ErrorForCode(resp.ErrorCode)
}
