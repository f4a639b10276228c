package testcluster

import (
	"bytes"
	"fmt"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/raftsman/raftsman/internal/kafka"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

// longestGroupName is the longest name that the coordinator of groups stores.
const longestGroupName = kafka.MaxString - 256

// Every API in every version, at the nodes and through both gateways, answers a request with each of its
// strings at its longest. What the coordinators have accepted is there after a restart.
func TestLongestStrings(t *testing.T) {
	t.Parallel()
	s := startSecured(t)
	l := &longStrings{secured: s, groups: make(map[string]bool), transactions: make(map[string]bool)}
	l.sweep(t)
	t.Run("invalid value", func(t *testing.T) { testLongInvalidValue(t, s) })
	t.Run("appended value", func(t *testing.T) { testLongAppendedValue(t, s) })

	var logged auditLog
	tune := s.tune
	s.tune = func(cfg *node.Config) {
		tune(cfg)
		cfg.Logger, cfg.DrainTimeout = slog.New(slog.NewTextHandler(&logged, nil)), -1
	}
	s.disconnect()
	for id := range int32(3) {
		s.Stop(id + 1)
		s.Restart(id + 1)
	}
	l.awaitStored(t)
	if strings.Contains(logged.String(), "skipped an unreadable") {
		t.Error("a coordinator cannot read a record that it has stored")
	}
}

// longStrings sends the requests, and remembers what the coordinators have stored.
type longStrings struct {
	*secured
	groups, transactions map[string]bool
}

func (l *longStrings) sweep(t *testing.T) {
	cases := append(kafkaCases(t), longStringCases()...)
	versions := advertisedTo(t, l.secured, cases)
	shared := l.newSubject(t)
	for _, c := range cases {
		of, api := l.renewed(t, shared, c.consumes), versions[c.request(shared).Key()]
		t.Run(strings.TrimSpace(kmsg.NameForKey(api.ApiKey)+" "+c.variant), func(t *testing.T) {
			throughEach(t, l.kafkaDoors, func(t *testing.T, d door) {
				for version := api.MinVersion; version <= api.MaxVersion; version++ {
					for _, length := range []int{kafka.MaxString, longestGroupName} {
						l.eachString(t, d, length, func() kmsg.Request {
							if c.consumes == aGroupName {
								of = l.renewed(t, of, aGroupName)
							}
							return c.at(version, of)
						})
					}
				}
			})
		})
	}
}

// eachString lengthens the client id, and then each string that the request has in its version.
func (l *longStrings) eachString(t *testing.T, d door, length int, request func() kmsg.Request) {
	long := func() string {
		name := l.unique("long")
		return name + strings.Repeat("x", length-len(name))
	}
	l.send(t, d, "the client id", long(), request())
	for _, path := range stringsOf(reflect.TypeOf(request()).Elem()) {
		req := request()
		setString(reflect.ValueOf(req).Elem(), path, long())
		if len(req.AppendTo(nil)) > length {
			l.send(t, d, strings.Join(path, "."), "wire", req)
		}
	}
}

// stringsOf returns the names of the fields that lead to each string in a type.
func stringsOf(t reflect.Type) (paths [][]string) {
	switch t.Kind() {
	case reflect.String:
		return [][]string{nil}
	case reflect.Pointer, reflect.Slice:
		return stringsOf(t.Elem())
	case reflect.Struct:
		for field := range t.Fields() {
			for _, rest := range stringsOf(field.Type) {
				paths = append(paths, append([]string{field.Name}, rest...))
			}
		}
	}
	return paths
}

// setString sets a string, in the first element of each array. It copies or makes what lies on the way.
func setString(v reflect.Value, path []string, s string) {
	switch v.Kind() {
	case reflect.String:
		v.SetString(s)
	case reflect.Pointer:
		fresh := reflect.New(v.Type().Elem())
		if !v.IsNil() {
			fresh.Elem().Set(v.Elem())
		}
		v.Set(fresh)
		setString(v.Elem(), path, s)
	case reflect.Slice:
		fresh := reflect.MakeSlice(v.Type(), 1, 1)
		reflect.Copy(fresh, v)
		v.Set(fresh)
		setString(v.Index(0), path, s)
	case reflect.Struct:
		setString(v.FieldByName(path[0]), path[1:], s)
	}
}

// send requires a response that parses from each node in turn, until one is responsible.
func (l *longStrings) send(t *testing.T, d door, what, clientID string, req kmsg.Request) {
	l.beginTransaction(t, req)
	frame := kmsg.NewRequestFormatter(kmsg.FormatterClientID(clientID)).AppendRequest(nil, req, 1)
	what = fmt.Sprintf("version %d with %s", req.GetVersion(), what)
	testwait.True(t, "a node that is responsible for "+what, func() bool {
		return slices.ContainsFunc(d.addrs, func(addr string) bool {
			w := l.wire(t, "admin", addr)
			if req.Key() == kmsg.SASLHandshake.Int16() { // a failed login ends the connection
				defer delete(l.wires, [2]string{"admin", addr})
				defer w.Close()
			}
			resp, err := w.exchange(frame, req)
			if err != nil {
				l.disconnect()
				t.Fatalf("%s: %v", what, err)
			}
			if errorsIn(resp) == nil {
				l.note(t, req, resp)
			}
			return !misdirected(resp)
		})
	})
}

// exchange sends a request's frame. It fails unless the response has exactly the bytes that its fields
// need, and no string that Kafka's own client would refuse.
func (w *wire) exchange(frame []byte, req kmsg.Request) (kmsg.Response, error) {
	if err := w.write(frame); err != nil {
		return nil, err
	}
	frame, err := w.frame()
	if err != nil {
		return nil, err
	}
	_, body, err := kafka.SplitResponse(frame, req.IsFlexible() && req.Key() != kmsg.ApiVersions.Int16())
	if err != nil {
		return nil, err
	}
	resp := req.ResponseKind()
	if err := resp.ReadFrom(body); err != nil {
		return nil, err
	}
	if again := resp.AppendTo(nil); len(again) != len(body) {
		return nil, fmt.Errorf("a response of %d bytes encodes as %d", len(body), len(again))
	}
	return resp, nil
}

// beginTransaction makes a request come from the producer that holds its transactional id.
func (l *longStrings) beginTransaction(t *testing.T, req kmsg.Request) {
	var id *string
	var producer *int64
	var epoch *int16
	switch r := req.(type) {
	case *kmsg.AddPartitionsToTxnRequest:
		id, producer, epoch = &r.TransactionalID, &r.ProducerID, &r.ProducerEpoch
	case *kmsg.AddOffsetsToTxnRequest:
		id, producer, epoch = &r.TransactionalID, &r.ProducerID, &r.ProducerEpoch
	case *kmsg.TxnOffsetCommitRequest:
		id, producer, epoch = &r.TransactionalID, &r.ProducerID, &r.ProducerEpoch
	case *kmsg.EndTxnRequest:
		id, producer, epoch = &r.TransactionalID, &r.ProducerID, &r.ProducerEpoch
	default:
		return
	}
	if *id == transactionID {
		*id = l.unique(transactionID)
	}
	init := &kmsg.InitProducerIDRequest{TransactionalID: id, TransactionTimeoutMillis: 600_000, ProducerID: -1, ProducerEpoch: -1}
	given := l.administer(t, init).(*kmsg.InitProducerIDResponse)
	*producer, *epoch = given.ProducerID, given.ProducerEpoch
	l.transactions[*id] = true
	if commit, ok := req.(*kmsg.TxnOffsetCommitRequest); ok {
		l.ask(t, "admin", l.kafkaDoors[0], &kmsg.AddOffsetsToTxnRequest{TransactionalID: *id, ProducerID: *producer, ProducerEpoch: *epoch, Group: commit.Group})
	}
}

// note remembers what a successful request has stored. A classic group is stored with its assignment.
func (l *longStrings) note(t *testing.T, req kmsg.Request, resp kmsg.Response) {
	switch r := req.(type) {
	case *kmsg.JoinGroupRequest:
		joined := resp.(*kmsg.JoinGroupResponse)
		l.administer(t, &kmsg.SyncGroupRequest{Group: r.Group, Generation: joined.Generation, MemberID: joined.MemberID})
		l.groups[r.Group] = true
	case *kmsg.OffsetCommitRequest:
		l.groups[r.Group] = true
	case *kmsg.ConsumerGroupHeartbeatRequest:
		l.groups[r.Group] = true
	case *kmsg.ShareGroupHeartbeatRequest:
		l.groups[r.GroupID] = true
	case *kmsg.AlterShareGroupOffsetsRequest:
		l.groups[r.GroupID] = true
	case *kmsg.InitProducerIDRequest:
		if r.TransactionalID != nil {
			l.transactions[*r.TransactionalID] = true
		}
	}
}

// awaitStored waits until the nodes list all groups and transactional ids that they have accepted.
func (l *longStrings) awaitStored(t *testing.T) {
	for kind, names := range map[string]map[string]bool{"group": l.groups, "transactional id": l.transactions} {
		if !slices.ContainsFunc(slices.Collect(maps.Keys(names)), func(name string) bool { return len(name) >= longestGroupName }) {
			t.Errorf("no %s with a long name was stored", kind)
		}
	}
	testwait.For(t, "the coordinators to load what they have stored", func() error {
		groups, transactions := maps.Clone(l.groups), maps.Clone(l.transactions)
		for _, addr := range l.kafkaDoors[0].addrs {
			w := l.wire(t, "admin", addr)
			for _, g := range w.ask(t, new(kmsg.ListGroupsRequest)).(*kmsg.ListGroupsResponse).Groups {
				delete(groups, g.Group)
			}
			for _, x := range w.ask(t, kmsg.NewPtrListTransactionsRequest()).(*kmsg.ListTransactionsResponse).TransactionStates {
				delete(transactions, x.TransactionalID)
			}
		}
		if len(groups)+len(transactions) > 0 {
			return fmt.Errorf("missing: groups %.20q, transactional ids %.20q", slices.Collect(maps.Keys(groups)), slices.Collect(maps.Keys(transactions)))
		}
		return nil
	})
}

// longStringCases reach what kafkaCases do not.
func longStringCases() []kafkaCase {
	return []kafkaCase{
		{request: func(subject) kmsg.Request {
			return &kmsg.ApiVersionsRequest{ClientSoftwareName: "test", ClientSoftwareVersion: "1", NodeID: -1}
		}},
		{request: func(subject) kmsg.Request { return &kmsg.SASLHandshakeRequest{Mechanism: "PLAIN"} }},
		{variant: "configured", consumes: aTopicName, request: func(of subject) kmsg.Request { return configuredTopic(of.topic, "1000") }},
		{variant: "joining", consumes: aGroupName, request: func(of subject) kmsg.Request {
			return &kmsg.ShareGroupHeartbeatRequest{GroupID: of.group, MemberID: "m", SubscribedTopicNames: []string{of.topic}}
		}},
		{variant: "by user", request: func(subject) kmsg.Request {
			return &kmsg.DescribeClientQuotasRequest{Components: []kmsg.DescribeClientQuotasRequestComponent{{EntityType: "user", Match: new("table")}}}
		}},
	}
}

func configuredTopic(name, retention string) *kmsg.CreateTopicsRequest {
	req := creationOf(name, 1)
	req.Topics[0].Configs = []kmsg.CreateTopicsRequestTopicConfig{{Name: "retention.ms", Value: &retention}}
	return req
}

// The message about a long value keeps its cause.
func testLongInvalidValue(t *testing.T, s *secured) {
	throughEach(t, s.kafkaDoors, func(t *testing.T, d door) {
		req := configuredTopic("invalid", strings.Repeat("é", 16_380))
		req.Version = 7
		got := s.ask(t, "admin", d, req).(*kmsg.CreateTopicsResponse).Topics[0]
		if got.ErrorCode != kerr.InvalidConfig.Code || !strings.HasSuffix(*got.ErrorMessage, "é for configuration retention.ms: Not a number of type LONG") {
			t.Errorf("error %d: %s", got.ErrorCode, *got.ErrorMessage)
		}
	})
}

// A list cannot grow beyond what DescribeConfigs can return. One that is stored anyway is named, and can be deleted.
func testLongAppendedValue(t *testing.T, s *secured) {
	const name = "leader.replication.throttled.replicas"
	topic := s.unique(ordersTopic)
	s.createTopic(t, topic)
	replicas := func(broker int) string {
		var items []string
		for partition := range 3000 {
			items = append(items, fmt.Sprintf("%d:%d", partition, broker))
		}
		return strings.Join(items, ",")
	}
	alter := func(op kmsg.IncrementalAlterConfigOp, value string) kmsg.Request {
		return &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: topicConfig, ResourceName: topic, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Op: op, Value: &value}},
		}}}
	}
	describe := &kmsg.DescribeConfigsRequest{Version: 4, Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: topicConfig, ResourceName: topic}}}
	s.change(t, alter(kmsg.IncrementalAlterConfigOpAppend, replicas(1)), describe)
	wantErrors(t, "a second append", s.ask(t, "admin", s.kafkaDoors[0], alter(kmsg.IncrementalAlterConfigOpAppend, replicas(2))), kerr.InvalidConfig)

	etcd := s.Etcd.Client(t)
	stored, err := etcd.Get(t.Context(), "/", clientv3.WithPrefix())
	mustSucceed(t, err)
	for _, kv := range stored.Kvs {
		if bytes.Contains(kv.Value, []byte(replicas(1))) {
			_, err := etcd.Put(t.Context(), string(kv.Key), strings.Replace(string(kv.Value), replicas(1), replicas(1)+","+replicas(2), 1))
			mustSucceed(t, err)
		}
	}
	s.awaitNodes(t, describe, func(resp kmsg.Response) bool {
		got := resp.(*kmsg.DescribeConfigsResponse).Resources[0]
		return got.ErrorCode == kerr.InvalidConfig.Code && strings.Contains(*got.ErrorMessage, name)
	})
	s.administer(t, alter(kmsg.IncrementalAlterConfigOpDelete, ""))
	s.awaitNodes(t, describe, func(resp kmsg.Response) bool { return errorsIn(resp) == nil })
}
