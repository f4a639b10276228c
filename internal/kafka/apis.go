package kafka

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// declarations lists all that the server speaks, in the order of the keys.
var declarations = []*declaration{
	&produceAPI,                    // 0
	&fetchAPI,                      // 1
	&listOffsetsAPI,                // 2
	&metadataAPI,                   // 3
	&offsetCommitAPI,               // 8
	&offsetFetchAPI,                // 9
	&findCoordinatorAPI,            // 10
	&joinGroupAPI,                  // 11
	&heartbeatAPI,                  // 12
	&leaveGroupAPI,                 // 13
	&syncGroupAPI,                  // 14
	&describeGroupsAPI,             // 15
	&listGroupsAPI,                 // 16
	&saslHandshakeAPI,              // 17
	&apiVersionsAPI,                // 18
	&createTopicsAPI,               // 19
	&deleteTopicsAPI,               // 20
	&deleteRecordsAPI,              // 21
	&initProducerIDAPI,             // 22
	&offsetForLeaderEpochAPI,       // 23
	&addPartitionsToTxnAPI,         // 24
	&addOffsetsToTxnAPI,            // 25
	&endTxnAPI,                     // 26
	&writeTxnMarkersAPI,            // 27
	&txnOffsetCommitAPI,            // 28
	&describeACLsAPI,               // 29
	&createACLsAPI,                 // 30
	&deleteACLsAPI,                 // 31
	&describeConfigsAPI,            // 32
	&alterConfigsAPI,               // 33
	&alterReplicaLogDirsAPI,        // 34
	&describeLogDirsAPI,            // 35
	&saslAuthenticateAPI,           // 36
	&createPartitionsAPI,           // 37
	&createDelegationTokenAPI,      // 38
	&renewDelegationTokenAPI,       // 39
	&expireDelegationTokenAPI,      // 40
	&describeDelegationTokenAPI,    // 41
	&deleteGroupsAPI,               // 42
	&electLeadersAPI,               // 43
	&incrementalAlterConfigsAPI,    // 44
	&alterReassignmentsAPI,         // 45
	&listReassignmentsAPI,          // 46
	&offsetDeleteAPI,               // 47
	&describeClientQuotasAPI,       // 48
	&alterClientQuotasAPI,          // 49
	&describeUserCredentialsAPI,    // 50
	&alterUserCredentialsAPI,       // 51
	&describeQuorumAPI,             // 55
	&updateFeaturesAPI,             // 57
	&describeClusterAPI,            // 60
	&describeProducersAPI,          // 61
	&unregisterBrokerAPI,           // 64
	&describeTransactionsAPI,       // 65
	&listTransactionsAPI,           // 66
	&consumerGroupHeartbeatAPI,     // 68
	&consumerGroupDescribeAPI,      // 69
	&listConfigResourcesAPI,        // 74
	&describeTopicPartitionsAPI,    // 75
	&shareGroupHeartbeatAPI,        // 76
	&shareGroupDescribeAPI,         // 77
	&shareFetchAPI,                 // 78
	&shareAcknowledgeAPI,           // 79
	&addRaftVoterAPI,               // 80
	&removeRaftVoterAPI,            // 81
	&initializeShareGroupStateAPI,  // 83
	&readShareGroupStateAPI,        // 84
	&writeShareGroupStateAPI,       // 85
	&deleteShareGroupStateAPI,      // 86
	&readShareGroupStateSummaryAPI, // 87
	&streamsHeartbeatAPI,           // 88
	&streamsDescribeAPI,            // 89
	&describeShareGroupOffsetsAPI,  // 90
	&alterShareGroupOffsetsAPI,     // 91
	&deleteShareGroupOffsetsAPI,    // 92
	&streamsTopologyAPI,            // 93
	&unregisterControllerAPI,       // 94
}

const (
	produceKey     = int16(kmsg.Produce)
	apiVersionsKey = int16(kmsg.ApiVersions)
	keyCount       = kmsg.MaxKey + 1
)

var declarationsByKey = indexDeclarations()

func indexDeclarations() (byKey [keyCount]*declaration) {
	for _, d := range declarations {
		byKey[d.handler.key] = d
	}
	return byKey
}

// declarationOf returns the declaration of an API that the server speaks.
func declarationOf(key int16) *declaration {
	d := declarationsByKey[key]
	if d == nil {
		panic("BUG: no declaration of " + kmsg.NameForKey(key))
	}
	return d
}

// An api is a declaration as one server serves it.
type api struct {
	*declaration
	key           int16
	name          string
	firstFlexible int16 // the first version with tagged fields
	forwarded     bool  // this server is a gateway's, and passes the requests on

	requests prometheus.Counter
	latency  prometheus.Observer
}

func newAPI(d *declaration, s *services) *api {
	key := d.handler.key
	name := kmsg.NameForKey(key)
	a := &api{
		declaration:   d,
		key:           key,
		name:          name,
		firstFlexible: firstFlexibleVersion(key),
		forwarded:     s.opts.Forward != nil && d.route.to != toGateway,
		requests:      s.metrics.requests.WithLabelValues(name),
	}
	if d.area == alwaysRefusedArea { // saves the series of a histogram
		a.latency = prometheus.ObserverFunc(func(float64) {})
	} else {
		a.latency = s.metrics.latency.WithLabelValues(name)
	}
	return a
}

// firstFlexibleVersion returns never for an API without tagged fields.
func firstFlexibleVersion(key int16) int16 {
	req := kmsg.RequestForKey(key)
	for version := range req.MaxVersion() + 1 {
		req.SetVersion(version)
		if req.IsFlexible() {
			return version
		}
	}
	return never
}

func (a *api) supports(version int16) bool {
	return a.versions.min <= version && version <= a.versions.max
}

// flexible reports whether a version's header and body have tagged fields.
func (a *api) flexible(version int16) bool { return version >= a.firstFlexible }

// poolsFrame reports whether a request's frame is reused once it is decoded.
func (a *api) poolsFrame() bool { return a.frame == pooledFrame && !a.forwarded }

// maxFrame bounds a request of this API.
func (a *api) maxFrame(l *Limits) int {
	if a.frame == largeFrame {
		return l.MaxRequestBytes
	}
	return l.MaxControlBytes
}

// apiTable has the APIs of one server.
type apiTable struct {
	rows  []*api // in the order of their keys
	byKey [keyCount]*api
}

func newAPITable(s *services) *apiTable {
	t := new(apiTable)
	for _, d := range declarations {
		a := newAPI(d, s)
		t.rows = append(t.rows, a)
		t.byKey[a.key] = a
	}
	return t
}

// find returns nil for a key that the server does not speak.
func (t *apiTable) find(key int16) *api {
	if key < 0 || key >= keyCount {
		return nil
	}
	return t.byKey[key]
}
