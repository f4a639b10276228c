package kafka

import (
	"context"
	"fmt"
	"strings"

	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ApiVersions (key 18)
//
//	0    the advertised ranges
//	1    throttle time
//	3    flexible, but for the response's header; client software
//	4    supported features may start at version 0
//	5    the cluster and the node that the client means to reach (KIP-1242)
//
// An unknown version is answered in version 0 with UNSUPPORTED_VERSION and
// the range of key 18 alone (KIP-511), so that any client can go down to it.
var apiVersionsAPI = declaration{
	handler:  synchronous((*controlServer).apiVersions),
	versions: versions(0, 5),
	shape:    mustShape("s@3+ s@3+ s@5+ 4@5+"),
	area:     recordsArea,
	rule:     rule{beforeLogin: true},
	audit:    notAudited,
	route:    route{to: toGateway},
	refusal:  noRefusal,
	confirm:  notForGroups,
	minority: respondsAsUsual,

	responseShape: mustShape("2 [{ 2 2 2 }] 4@1+ (0: [{ s 2 2 }]) (2: [{ s 2 2 }])"),
}

func (s *controlServer) apiVersions(ctx context.Context, x *exchange, req *kmsg.ApiVersionsRequest) *kmsg.ApiVersionsResponse {
	resp := kmsg.NewPtrApiVersionsResponse()
	if !validGreeting(req) {
		resp.ErrorCode = kerr.InvalidRequest.Code
		return resp
	}
	if s.misrouted(ctx, x.conn, req) {
		resp.ErrorCode = kerr.RebootstrapRequired.Code
		return resp
	}
	x.conn.librdkafka.Store(isLibrdkafka(req.ClientSoftwareName, req.ClientSoftwareVersion))
	for _, a := range s.apis.rows {
		k := kmsg.NewApiVersionsResponseApiKey()
		k.ApiKey = a.key
		k.MinVersion = a.versions.min
		k.MaxVersion = a.versions.max
		if f := s.opts.Forward; f != nil && !a.rule.beforeLogin {
			var known bool
			k.MinVersion, k.MaxVersion, known = f.Range(a.key, a.versions.min, a.versions.max)
			if !known {
				continue
			}
		}
		resp.ApiKeys = append(resp.ApiKeys, k)
	}
	s.features().tell(resp, x.version)
	admitted := s.opts.Authenticator == nil || x.conn.login.caller.Load() != nil
	if admitted && req.ClientSoftwareName == OwnSoftware && s.opts.HTTPAddr != "" {
		tagged.HTTPAddress.Set(resp, s.opts.HTTPAddr)
	}
	return resp
}

// validGreeting reports whether a request names its software, and both a cluster and a node or neither.
func validGreeting(req *kmsg.ApiVersionsRequest) bool {
	if req.Version < 3 {
		return true
	}
	namesCluster := req.ClusterID != nil
	namesNode := req.NodeID != -1
	if req.Version >= 5 && namesCluster != namesNode {
		return false
	}
	return validSoftware(req.ClientSoftwareName) && validSoftware(req.ClientSoftwareVersion)
}

// misrouted reports and logs that a client has named another broker than this one. As in Kafka, the
// client ends the connection. One within the process is never misrouted: the console leads those for
// all brokers to its own node.
func (s *controlServer) misrouted(ctx context.Context, c *conn, req *kmsg.ApiVersionsRequest) bool {
	if req.ClusterID == nil || c.inside {
		return false
	}
	cluster, node := s.identity(ctx)
	if cluster != "" && *req.ClusterID == cluster && req.NodeID == node {
		return false
	}
	s.metrics.rejected.WithLabelValues("misrouted").Inc()
	if s.noise.allow("misrouted") {
		s.log.Warn("kafka client refused: it expects another broker at this address",
			"do", "if this lasts, check that each node advertises an address of its own", "remote", c.remote, "listener", c.listener,
			"expected_cluster", fmt.Sprintf("%.64s", *req.ClusterID), "expected_broker", req.NodeID, "cluster_id", cluster, "broker", node)
	}
	return true
}

// identity returns the ids under which Metadata lists this server. The cluster's is empty if it is unknown.
func (s *controlServer) identity(ctx context.Context) (cluster string, node int32) {
	if f := s.opts.Forward; f != nil {
		return f.Identity(ctx)
	}
	return s.backend.ClusterID(), s.backend.NodeID()
}

func replyUnsupportedApiVersions(x *exchange) {
	resp := kmsg.NewPtrApiVersionsResponse()
	resp.ErrorCode = kerr.UnsupportedVersion.Code
	k := kmsg.NewApiVersionsResponseApiKey()
	k.ApiKey = x.api.key
	k.MinVersion = x.api.versions.min
	k.MaxVersion = x.api.versions.max
	resp.ApiKeys = append(resp.ApiKeys, k)
	x.version = 0
	x.reply(resp)
}

// isLibrdkafka says whether a client is made of librdkafka. Confluent's clients have
// names of their own, and some librdkafka's version behind theirs.
func isLibrdkafka(name, version string) bool {
	return strings.Contains(name, "rdkafka") || strings.Contains(version, "rdkafka") || strings.HasPrefix(name, "confluent-kafka-")
}

// validSoftware says whether a client's name or version is one: letters and
// digits, with dots and dashes between them.
func validSoftware(s string) bool {
	for i := range len(s) {
		switch c := s[i]; {
		case c >= 'a' && c <= 'z', c >= 'A' && c <= 'Z', c >= '0' && c <= '9':
		case (c == '.' || c == '-') && i > 0 && i < len(s)-1:
		default:
			return false
		}
	}
	return s != ""
}

// OwnSoftware is the software name with which a client asks for tagged.HTTPAddress.
const OwnSoftware = "raftsman"
