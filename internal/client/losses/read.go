package losses

import (
	"context"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/raftsman/raftsman/internal/model/config"
)

const resourcesPerRequest = 250

// A Description has the settings of one resource, or an error.
type Description = kmsg.DescribeConfigsResponseResource

// NewBrokers returns empty layers for Read. No feature level limits them, because the node has applied its own.
func NewBrokers() (layers config.Brokers) {
	for _, source := range []config.Source{config.DynamicBroker, config.DynamicDefaultBroker, config.StaticBroker} {
		layers = append(layers, config.Layer{Source: source, Values: map[string]string{}, Level: math.MaxInt})
	}
	return layers
}

// Read passes on the description of each resource, and adds what they inherit to the node's layers.
func Read(ctx context.Context, node kmsg.Requestor, layers config.Brokers, kind kmsg.ConfigResourceType, names []string, each func(*Description) error) error {
	for some := range slices.Chunk(names, resourcesPerRequest) {
		req := kmsg.DescribeConfigsRequest{IncludeSynonyms: true}
		tagged.WantFactor.Mark(&req)
		tagged.WantMirror.Mark(&req)
		for _, name := range some {
			req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kind, ResourceName: name})
		}
		resp, err := req.RequestWith(ctx, node)
		if err != nil {
			return err
		}
		for _, d := range resp.Resources {
			inherit(layers, &d)
			if err := each(&d); err != nil {
				return err
			}
		}
	}
	return nil
}

func inherit(layers config.Brokers, d *Description) {
	for _, setting := range d.Configs {
		for _, synonym := range setting.ConfigSynonyms {
			for _, layer := range layers {
				if layer.Source == config.Source(synonym.Source) && synonym.Value != nil {
					layer.Values[synonym.Name] = *synonym.Value
				}
			}
		}
	}
}

// Own returns the settings from one source. It leaves out those of a later version.
func Own(d *Description, source config.Source, find func(string) (*config.Def, bool)) Settings {
	set := Settings{}
	for _, s := range d.Configs {
		if def, known := find(s.Name); known && config.Source(s.Source) == source && s.Value != nil {
			set[s.Name] = config.Entry{Def: def, Value: *s.Value}.Normal().Value
		}
	}
	return set
}
