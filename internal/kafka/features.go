package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/model/featurelevel"
)

// Features are those of an ApiVersions response (KIP-584). Clients choose protocols by the
// finalized ones.
type Features struct {
	Supported []kmsg.ApiVersionsResponseSupportedFeature
	Finalized []kmsg.ApiVersionsResponseFinalizedFeature
	Epoch     int64 // rises when Finalized changes
}

// metadataVersion is 4.0-IV3. Tools infer a cluster's abilities from it, and later versions would
// suggest Streams groups.
const metadataVersion = 25

// knownFeatures are Kafka's, each with the feature level that finalizes it.
var knownFeatures = []struct {
	name    string
	lowest  int16 // supported version
	version int16
	level   int
}{
	{"group.version", 0, 1, featurelevel.Transactions},
	{"metadata.version", metadataVersion, metadataVersion, 0},
	{"share.version", 0, 2, featurelevel.ShareGroups},
	{"transaction.version", 0, 2, featurelevel.Transactions},
}

func (s *controlServer) features() (f Features) {
	if s.opts.Forward != nil {
		return s.opts.Forward.Features()
	}
	if s.opts.Level != nil {
		f.Epoch = int64(s.opts.Level())
	}
	for _, k := range knownFeatures {
		f.Supported = append(f.Supported, kmsg.ApiVersionsResponseSupportedFeature{Name: k.name, MinVersion: k.lowest, MaxVersion: k.version})
		if f.Epoch >= int64(k.level) {
			f.Finalized = append(f.Finalized, kmsg.ApiVersionsResponseFinalizedFeature{Name: k.name, MinVersionLevel: k.version, MaxVersionLevel: k.version})
		}
	}
	return f
}

// tell adds the features to a response. Below version 4 clients fail on a minimum of 0.
func (f Features) tell(resp *kmsg.ApiVersionsResponse, version int16) {
	resp.FinalizedFeatures, resp.FinalizedFeaturesEpoch = f.Finalized, f.Epoch
	for _, one := range f.Supported {
		if version >= 4 || one.MinVersion > 0 {
			resp.SupportedFeatures = append(resp.SupportedFeatures, one)
		}
	}
}
