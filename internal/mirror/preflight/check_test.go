package preflight

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/mirror/report"
	"github.com/raftsman/raftsman/internal/mirror/source"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/testkit/testkafka"
)

// A scriptedSource has the topics a and b with two partitions each. A response has room for one batch.
type scriptedSource struct {
	inUse bool // it has groups, users and other things that do not carry over
	fails kmsg.Key
	code  int16
	id    string // of the cluster, if not the default
}

func (s scriptedSource) respond(req kmsg.Request, response kmsg.Response) {
	code := map[int16]int16{s.fails.Int16(): s.code}[req.Key()]
	if field := reflect.ValueOf(response).Elem().FieldByName("ErrorCode"); field.IsValid() && code != 0 && s.fails != kmsg.Fetch {
		field.SetInt(int64(code))
		return
	}
	switch resp := response.(type) {
	case *kmsg.MetadataResponse:
		resp.Topics = []kmsg.MetadataResponseTopic{testkafka.Topic("a", 1, 2), testkafka.Topic("b", 2, 2)}
		if s.id != "" {
			resp.ClusterID = &s.id
		}
	case *kmsg.DescribeConfigsResponse:
		resp.Resources = []kmsg.DescribeConfigsResponseResource{{ResourceName: "a", ErrorCode: code}, {ResourceName: "b"}}
	case *kmsg.DescribeLogDirsResponse:
		sizes := []kmsg.DescribeLogDirsResponseDirTopicPartition{{Size: 1}, {Partition: 1, Size: 20}}
		resp.Dirs = []kmsg.DescribeLogDirsResponseDir{{Topics: []kmsg.DescribeLogDirsResponseDirTopic{{Topic: "a", Partitions: sizes}, {Topic: "b", Partitions: sizes}}}}
	case *kmsg.ListOffsetsResponse:
		testkafka.ListOffsets(req, resp, func(string, kmsg.ListOffsetsRequestTopicPartition) (int64, int16) { return 5, code })
	case *kmsg.FetchResponse:
		for i, t := range req.(*kmsg.FetchRequest).Topics {
			p := kmsg.FetchResponseTopicPartition{Partition: t.Partitions[0].Partition, HighWatermark: 6, ErrorCode: code}
			if i == 0 && s.fails != kmsg.Fetch && req.(*kmsg.FetchRequest).MaxBytes < sampleBytes {
				if p.RecordBatches = record.Empty(5); s.inUse && t.TopicID[0] == 2 && p.Partition == 1 {
					p.RecordBatches[16] = 1
				}
			}
			resp.Topics = append(resp.Topics, kmsg.FetchResponseTopic{TopicID: t.TopicID, Partitions: []kmsg.FetchResponseTopicPartition{p}})
		}
	default:
		if s.inUse {
			addClients(response)
		}
	}
}

func addClients(response kmsg.Response) {
	switch resp := response.(type) {
	case *kmsg.ListGroupsResponse:
		resp.Groups = []kmsg.ListGroupsResponseGroup{{Group: "u", GroupType: "streams"}}
	case *kmsg.ListTransactionsResponse:
		resp.TransactionStates = make([]kmsg.ListTransactionsResponseTransactionState, 1)
	case *kmsg.DescribeUserSCRAMCredentialsResponse:
		resp.Results = []kmsg.DescribeUserSCRAMCredentialsResponseResult{{User: "v"}, {User: "u"}, {User: "deleted", ErrorCode: kerr.ResourceNotFound.Code}}
	case *kmsg.DescribeACLsResponse:
		allow := []kmsg.DescribeACLsResponseResourceACL{{Principal: "User:u", Host: "*", Operation: kmsg.ACLOperationRead, PermissionType: kmsg.ACLPermissionTypeAllow}}
		resp.Resources = []kmsg.DescribeACLsResponseResource{{ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: "a", ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral, ACLs: allow}}
	case *kmsg.DescribeClientQuotasResponse:
		resp.Entries = []kmsg.DescribeClientQuotasResponseEntry{{Values: []kmsg.DescribeClientQuotasResponseEntryValue{{Key: "producer_byte_rate", Value: 1}}}}
	case *kmsg.DescribeDelegationTokenResponse:
		resp.TokenDetails = make([]kmsg.DescribeDelegationTokenResponseTokenDetail, 1)
	}
}

func TestCheck(t *testing.T) {
	target, m := withRooms(100).Target, cluster.Mirror{ACLs: true}
	var ofNodes []report.Finding
	target.View.Level.Level, target.View.Source = featurelevel.Mirrors, cluster.SourceEtcd
	target.CheckNodes = func(context.Context, cluster.Mirror) []report.Finding { return ofNodes }
	f := func(s scriptedSource, want string) report.Preflight {
		t.Helper()
		m.From = []string{testkafka.Start(t, s.respond)}
		p, err := target.Check(t.Context(), "m", m)
		var got []string
		for _, found := range p.Findings {
			got = append(got, strings.TrimSpace(found.Code+" "+found.Subject))
		}
		for _, e := range p.LeftOut {
			got = append(got, strings.TrimSpace(string(e.Kind)+" "+e.Name))
		}
		if err != nil || strings.Join(got, ", ") != want {
			t.Fatalf("got %+v, %v; want %s", got, err, want)
		}
		return p
	}
	const always = "producer-state"
	if p := f(scriptedSource{}, always); !p.Feasible || p.ClusterID != "source" || p.Partitions != 4 || *p.SourceBytes != 42 || *p.Topics[1].Bytes != 21 {
		t.Errorf("got %+v", p)
	}
	f(scriptedSource{inUse: true}, "acls-not-enforced, delegation-tokens, old-message-format b, producer-state, transactional-ids, user-missing u, "+
		"group u, user u, user v, quota, group u, transactional_id")
	for key, want := range map[kmsg.Key]string{
		kmsg.DescribeLogDirs: "unchecked sizes", kmsg.ListOffsets: "unchecked first batches", kmsg.Fetch: "unchecked first batches",
		kmsg.ListTransactions: "unchecked transactional ids", kmsg.DescribeDelegationToken: "unchecked delegation tokens",
		kmsg.ListGroups: "unread_part groups", kmsg.DescribeACLs: "unchecked ACLs, access_rule rights without an ACL, unread_part ACLs",
		kmsg.DescribeUserSCRAMCredentials: "unread_part users", kmsg.DescribeClientQuotas: "unread_part quotas",
		kmsg.ListConfigResources: "unread_part further settings, unread_part topics",
	} {
		f(scriptedSource{fails: key, code: kerr.UnknownServerError.Code}, always+", "+want)
	}
	f(scriptedSource{fails: kmsg.Fetch}, always+", unchecked first batches")
	f(scriptedSource{fails: kmsg.Fetch, code: kerr.TopicAuthorizationFailed.Code}, always+", read-denied a, read-denied b")
	f(scriptedSource{fails: kmsg.DescribeConfigs, code: kerr.UnknownTopicOrPartition.Code}, always+", unchecked a, access_rule rights without an ACL, unread_part broker settings")
	f(scriptedSource{fails: kmsg.DescribeDelegationToken, code: kerr.DelegationTokenAuthDisabled.Code}, always)
	anonymous := scriptedSource{fails: kmsg.DescribeDelegationToken, code: kerr.DelegationTokenRequestNotAllowed.Code}
	f(anonymous, always+", unchecked delegation tokens")
	anonymous.id = "9ecc4e5a-d06e-422f-96c4-b60060af9eb2" // as raftsman's are
	f(anonymous, always)
	m = cluster.Mirror{Topics: []string{"typo"}, Config: map[string]string{tiered: "true"}}
	f(scriptedSource{fails: kmsg.DescribeACLs, code: kerr.SecurityDisabled.Code}, "no-match typo, not-tiered, "+always+", topic a, topic b, access_rule rights without an ACL")
	m.Credentials = "missing"
	f(scriptedSource{}, "source-unreadable")
	ofNodes = []report.Finding{{Severity: report.Error, Code: "node"}, {Code: "node"}}
	f(scriptedSource{}, "node, node")
	target.View.Mirrors = map[string]cluster.Mirror{"m": m}
	for name, want := range map[string]error{"m": cluster.ErrMirrorExists, "a/b": cluster.ErrInvalidMirror} {
		if _, err := target.Check(t.Context(), name, m); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", name, err, want)
		}
	}
}

func TestFailedChecksNameTheirCause(t *testing.T) {
	denied := &kadm.ShardErrors{Errs: []kadm.ShardError{{Err: kerr.ClusterAuthorizationFailed}}}
	for err, want := range map[error]string{denied: "allow", kgo.ErrClientClosed: "did not respond", context.DeadlineExceeded: "did not respond"} {
		in := withRooms()
		if in.unchecked("groups", err); !strings.Contains(fmt.Sprint(in.findings), want) {
			t.Errorf("%v: %v", err, in.findings)
		}
	}
	if got := some(strings.Fields("f e d c b a")) + "; " + some(strings.Fields("e d c b a")); got != "a, b, c, d, e and 1 more; a, b, c, d, e" {
		t.Error(got)
	}
}

func TestTakenNames(t *testing.T) {
	f := func(local cluster.TopicMirror, name, want string) {
		t.Helper()
		in := withRooms()
		in.name, in.View.Topics = "m", cluster.TopicMapOf(map[string]cluster.Topic{"a.b": {Mirror: local}})
		in.selectTopics([]source.Topic{{Name: name, ID: "S"}})
		if in.want(t, want); len(in.topics) > 0 {
			t.Error("the topic is planned")
		}
	}
	f(cluster.TopicMirror{Name: "m", TopicID: "S"}, "a.b", "")
	f(cluster.TopicMirror{Name: "m", TopicID: "old"}, "a.b", "error topic-exists")
	f(cluster.TopicMirror{Name: "other", TopicID: "S"}, "a.b", "error topic-exists")
	f(cluster.TopicMirror{}, "a_b", "error topic-collides")
}
