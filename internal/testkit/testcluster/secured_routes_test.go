package testcluster

import (
	"cmp"
	"go/ast"
	"go/parser"
	"go/token"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
)

// webCase is one use of an HTTP route or a Connect procedure, and what it requires beyond a login.
// In its texts $TOPIC and $GROUP stand for the subject's.
type webCase struct {
	route string // a pattern of net/http, or SERVICE/METHOD
	path  string // default: that of the route
	body  string
	needs needs

	public    bool // it needs no login
	superuser bool // no ACL is enough
	nodeOnly  bool // a standalone gateway does not have it
	consumes  consumes

	harmless string // the body of the allowed request, where body would damage the cluster
	status   []int  // that the allowed request may get; default 200
}

var (
	describeCluster, alterCluster = allOf(onCluster(opDescribe)), allOf(onCluster(opAlter))

	probed    = []int{http.StatusOK, http.StatusServiceUnavailable}
	profiled  = []int{http.StatusOK, http.StatusInternalServerError}
	notFound  = []int{http.StatusNotFound}
	malformed = []int{http.StatusBadRequest}
)

var routeCases = []webCase{
	{route: "GET /healthz", public: true},
	{route: "OPTIONS /healthz", public: true},
	{route: "GET /readyz", public: true},
	{route: "OPTIONS /readyz", public: true},
	{route: "GET /startupz", public: true, nodeOnly: true, status: probed},
	{route: "OPTIONS /startupz", public: true, nodeOnly: true, status: probed},
	{route: "GET /leader", public: true, nodeOnly: true, status: probed},
	{route: "OPTIONS /leader", public: true, nodeOnly: true, status: probed},
	{route: "GET /replica", public: true, nodeOnly: true, status: probed},
	{route: "OPTIONS /replica", public: true, nodeOnly: true, status: probed},
	{route: "POST /grpc.health.v1.Health/Check", body: "{}", public: true},
	{route: "GET /security/ca", public: true, nodeOnly: true},

	{route: "GET /whoami"},
	{route: "GET /addresses"},
	{route: "GET /api/dashboard/session"},
	{route: "POST /api/dashboard/", path: "/api/dashboard/none", body: "{}", status: notFound}, // TestConsole has the actions
	{route: "GET /{$}", path: "/"},
	{route: "GET /ui/"},
	{route: "GET /api/dashboard/", path: "/api/dashboard/none", status: notFound},
	{route: "POST /grpc.reflection.v1.ServerReflection/ServerReflectionInfo", body: "{}", status: []int{http.StatusUnsupportedMediaType}},
	{route: "POST /grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo", body: "{}", status: []int{http.StatusUnsupportedMediaType}},

	{route: "GET /metrics", needs: describeCluster},
	{route: "GET /cluster.json", needs: describeCluster},
	{route: "GET /health.json", needs: describeCluster},
	{route: "GET /shards", needs: describeCluster},
	{route: "GET /nodes", needs: describeCluster},
	{route: "GET /nodes/{id}/may-stop", path: "/nodes/99/may-stop", needs: describeCluster, status: notFound},
	{route: "GET /partitions", needs: describeCluster},
	{route: "GET /partitions", path: "/partitions?topic=$TOPIC", needs: allOf(onCluster(opDescribe), onTopic(opDescribe))},
	{route: "GET /ops", needs: describeCluster},
	{route: "GET /ops/{id}", path: "/ops/none", needs: describeCluster, status: notFound},
	{route: "GET /level", needs: describeCluster, nodeOnly: true},
	{route: "GET /rebalance", needs: describeCluster},
	{route: "GET /log/level", needs: describeCluster, nodeOnly: true},
	{route: "GET /security", needs: describeCluster, nodeOnly: true},
	{route: "POST /security/check-token", body: `{"token":"none"}`, needs: describeCluster, nodeOnly: true},

	{route: "POST /ops", body: `{"kind":"drain","node":3}`, needs: alterCluster, harmless: `{"kind":"none"}`, status: malformed},
	{route: "GET /cluster/resize/{size}", path: "/cluster/resize/99", needs: describeCluster},
	{route: "POST /cluster/resize/{size}", path: "/cluster/resize/0", body: "{}", needs: alterCluster, status: malformed},
	{route: "POST /ops/{id}/cancel", path: "/ops/none/cancel", body: "{}", needs: alterCluster, status: notFound},
	{route: "PUT /rebalance", body: `{"paused":false}`, needs: alterCluster, harmless: `{"paused":true}`},
	{route: "PUT /log/level", body: `{"level":"error"}`, needs: alterCluster, nodeOnly: true},
	{route: "POST /cluster/verify", body: `{"topics":["$TOPIC"]}`, needs: alterCluster, nodeOnly: true},

	{route: "GET /clients", needs: describeCluster},
	{route: "POST /clients/disconnect", body: `{"client_id":"nobody"}`, needs: alterCluster},

	{route: "GET /mirrors", needs: describeCluster},
	{route: "GET /mirrors/{name}", path: "/mirrors/none", needs: describeCluster, status: notFound},
	{route: "POST /mirrors/{name}", path: "/mirrors/none", body: "{}", needs: alterCluster, status: malformed},
	{route: "POST /mirrors/{name}/validate", path: "/mirrors/none/validate", body: "{}", needs: alterCluster, status: malformed},
	{route: "POST /mirrors/{name}/update", path: "/mirrors/none/update", body: "{}", needs: alterCluster, status: notFound},
	{route: "POST /mirrors/{name}/switch", path: "/mirrors/none/switch", body: "{}", needs: alterCluster, status: malformed},
	{route: "POST /mirrors/{name}/recopy", path: "/mirrors/none/recopy", body: "{}", needs: alterCluster, status: notFound},
	{route: "POST /mirrors/{name}/pause", path: "/mirrors/none/pause", body: "{}", needs: alterCluster, status: notFound},
	{route: "POST /mirrors/{name}/resume", path: "/mirrors/none/resume", body: "{}", needs: alterCluster, status: notFound},
	{route: "POST /mirrors/{name}/promote", path: "/mirrors/none/promote", body: "{}", needs: alterCluster, status: notFound},
	{route: "POST /mirrors/{name}/delete", path: "/mirrors/none/delete", body: "{}", needs: alterCluster, status: notFound},

	{route: "GET /cluster/view", superuser: true, nodeOnly: true},
	{route: "GET /partition/recover", path: "/partition/recover?topic=$TOPIC&partition=0", superuser: true, nodeOnly: true},
	{route: "POST /partition/recover", body: "[]", superuser: true, nodeOnly: true, status: malformed},
	{route: "GET /partition/refill", path: "/partition/refill?topic=$TOPIC&partition=0", superuser: true, nodeOnly: true},
	{route: "POST /partition/refill/begin", body: `{"topic":"$TOPIC","token":1}`, superuser: true, nodeOnly: true, harmless: "[]", status: malformed},
	{route: "POST /partition/refill/batches", body: "[]", superuser: true, nodeOnly: true, status: []int{http.StatusUnsupportedMediaType}},
	{route: "POST /partition/refill/end", body: `{"topic":"$TOPIC","token":1}`, superuser: true, nodeOnly: true, harmless: "[]", status: malformed},
	{route: "POST /producer-ids/floor", body: `{"floor":1000000}`, superuser: true, nodeOnly: true},
	{route: "GET /debug/pprof/", superuser: true},
	{route: "GET /debug/pprof/cmdline", superuser: true},
	{route: "GET /debug/pprof/symbol", superuser: true},
	// The process has one profiler and one tracer, which `go test` may be using.
	{route: "GET /debug/pprof/profile", path: "/debug/pprof/profile?seconds=1", superuser: true, status: profiled},
	{route: "GET /debug/pprof/trace", path: "/debug/pprof/trace?seconds=0.001", superuser: true, status: profiled},

	{route: "POST /security/join-tokens", body: `{"ttl_seconds":60}`, superuser: true, nodeOnly: true},
	{route: "POST /security/certificates", body: `{"kind":"none"}`, superuser: true, nodeOnly: true, status: malformed},
	{route: "POST /security/export", body: "{}", superuser: true, nodeOnly: true},
	{route: "POST /security/rotate-ca", body: `{"force":true}`, superuser: true, nodeOnly: true, harmless: "[]", status: malformed},
	{route: "POST /security/retire-ca", body: "{}", superuser: true, nodeOnly: true, harmless: "[]", status: malformed},
	// Without a join token only a node's certificate counts, so even a superuser is refused.
	{route: "GET /seed", public: true, nodeOnly: true, status: []int{http.StatusForbidden}},
	{route: "POST /seed/join-token", body: `{}`, public: true, nodeOnly: true, status: []int{http.StatusForbidden}},
	{route: "POST /seed/gateway-certificate", body: `{}`, public: true, nodeOnly: true, status: []int{http.StatusForbidden}},
	{route: "POST /security/enroll", body: `{"node":2,"hosts":["127.0.0.1"]}`, superuser: true, nodeOnly: true, status: []int{http.StatusForbidden}},

	{route: "GET /api/dashboard/events", needs: describeCluster},
	{route: "GET /api/dashboard/state", needs: describeCluster},
	{route: "GET /api/dashboard/figures", needs: describeCluster},
	{route: "GET /api/dashboard/history", needs: describeCluster},
	{route: "GET /api/dashboard/clients", needs: describeCluster},
	{route: "GET /api/dashboard/hour", needs: describeCluster},
	{route: "GET /api/dashboard/node-traffic", needs: describeCluster},
	{route: "GET /api/dashboard/rates"},
	{route: "GET /api/dashboard/place", path: "/api/dashboard/place?from=offset&at=1"},
	{route: "GET /api/dashboard/permissions", path: "/api/dashboard/permissions?kind=topic&name=$TOPIC"},
	{route: "GET /api/dashboard/traffic", path: "/api/dashboard/traffic?topic=$TOPIC", needs: allOf(onTopic(opDescribe))},
	{route: "GET /api/dashboard/letters", path: "/api/dashboard/letters?topic=$TOPIC&group=$GROUP", needs: allOf(onTopic(opRead), onGroup(opDescribe))},
	{route: "GET /api/dashboard/access", needs: describeCluster},
	{route: "GET /api/dashboard/settings", path: "/api/dashboard/settings?topic=$TOPIC", needs: allOf(onTopic(opDescribeConfigs))},
	{route: "GET /api/dashboard/offsets", path: "/api/dashboard/offsets?topic=$TOPIC", needs: allOf(onTopic(opDescribe))},
	{route: "GET /api/dashboard/subjects", path: "/api/dashboard/subjects?topic=$TOPIC", needs: allOf(onTopic(opDescribe))},
	{route: "GET /api/dashboard/records", path: "/api/dashboard/records?topic=$TOPIC", needs: allOf(onTopic(opRead))},
	{route: "GET /api/dashboard/group", path: "/api/dashboard/group?name=$GROUP", needs: allOf(onGroup(opDescribe))},
	{route: "GET /api/dashboard/groups"},                       // testListingsAreFiltered
	{route: "GET /api/dashboard/topics"},                       // testConsoleListings
	{route: "GET /api/dashboard/counts"},                       // testConsoleListings
	{route: "GET /api/dashboard/transactions", status: probed}, // testConsoleListings
	{route: "GET /api/dashboard/quotas", needs: allOf(onCluster(opDescribeConfigs))},
	{route: "GET /ui/forget-password", public: true, status: []int{http.StatusUnauthorized}},
	{route: "POST /api/dashboard/login", body: `{"console":"https://127.0.0.1/"}`, public: true},
}

var procedureCases = []webCase{
	{route: "RecordService/Produce", body: `{"topic":"$TOPIC","records":[{"valueText":"more"}]}`, needs: allOf(onTopic(opWrite))},
	{route: "RecordService/Fetch", body: `{"topic":"$TOPIC","position":{"offset":0}}`, needs: allOf(onTopic(opRead))},
	{route: "RecordService/Fetch", body: `{"topic":"$TOPIC","position":{"group":{"group":"$GROUP"}}}`, needs: allOf(onTopic(opRead), onGroup(opDescribe))},
	{route: "RecordService/Consume", body: `{"topic":"$TOPIC","untilEnd":true,"position":{"offset":0}}`, needs: allOf(onTopic(opRead))},
	{route: "RecordService/Consume", body: `{"topic":"$TOPIC","untilEnd":true,"position":{"group":{"group":"$GROUP"}}}`, needs: allOf(onTopic(opRead), onGroup(opDescribe))},
	{route: "RecordService/Consume", body: `{"topic":"$TOPIC","untilEnd":true,"position":{"group":{"group":"$GROUP","autoCommit":true}}}`, needs: allOf(onTopic(opRead), onGroup(opRead))},
	{route: "RecordService/InitProducer", body: "{}", needs: anyOf(onTopic(opWrite), onCluster(opIdempotentWrite))},
	{route: "RecordService/ListOffsets", body: `{"topic":"$TOPIC"}`, needs: allOf(onTopic(opDescribe))},

	{route: "TopicService/CreateTopic", body: `{"name":"$TOPIC","partitions":1,"replicationFactor":1}`, needs: anyOf(onTopic(opCreate), onCluster(opCreate)), consumes: aTopicName},
	{route: "TopicService/ListTopics", body: "{}"}, // testListingsAreFiltered
	{route: "TopicService/DescribeTopic", body: `{"name":"$TOPIC"}`, needs: allOf(onTopic(opDescribe))},
	{route: "TopicService/AlterTopicConfig", body: `{"name":"$TOPIC","set":{"retention.ms":"86400000"}}`, needs: allOf(onTopic(opAlterConfigs))},
	{route: "TopicService/AddPartitions", body: `{"name":"$TOPIC","total":2}`, needs: allOf(onTopic(opAlter)), consumes: aTopic},
	{route: "TopicService/DeleteTopic", body: `{"name":"$TOPIC"}`, needs: anyOf(onTopic(opDelete), onCluster(opDelete)), consumes: aTopic},

	{route: "GroupService/ListGroups", body: "{}"}, // testListingsAreFiltered
	{route: "GroupService/DescribeGroup", body: `{"group":"$GROUP"}`, needs: allOf(onGroup(opDescribe))},
	{route: "GroupService/CommitOffsets", body: `{"group":"$GROUP","topic":"$TOPIC","offsets":{"0":1}}`, needs: allOf(onGroup(opRead), onTopic(opRead))},
	{route: "GroupService/ResetGroup", body: `{"group":"$GROUP","topic":"$TOPIC","edge":"EDGE_END"}`, needs: allOf(onGroup(opRead), onTopic(opRead))},
	{route: "GroupService/DeleteGroup", body: `{"group":"$GROUP"}`, needs: allOf(onGroup(opDelete)), consumes: aGroup},
	{route: "TopicService/DeleteRecords", body: `{"topic":"$TOPIC","before":{"0":1}}`, needs: allOf(onTopic(opDelete))}, // after those that read

	{route: "ClusterService/GetStatus", body: "{}", needs: describeCluster},
	{route: "NodeService/ListNodes", body: "{}", needs: describeCluster},
	{route: "NodeService/DescribeNode", body: `{"node":1}`, needs: describeCluster},
	{route: "NodeService/DrainNode", body: `{"node":3}`, needs: alterCluster, harmless: `{"node":99}`, status: notFound},
	{route: "NodeService/UndrainNode", body: `{"node":3}`, needs: alterCluster, harmless: `{"node":99}`, status: notFound},
	{route: "NodeService/DecommissionNode", body: `{"node":3,"force":true}`, needs: alterCluster, harmless: `{"node":99}`, status: notFound},
	{route: "OperationService/ListOperations", body: "{}", needs: describeCluster},
	{route: "OperationService/GetOperation", body: `{"id":"none"}`, needs: describeCluster, status: notFound},
}

func testEveryHTTPRoute(t *testing.T, s *secured) {
	declared := ruleKeys(t, "../../httpapi/rules.go")
	for _, path := range ruleKeys(t, "../../httpapi/dashboard/viewer.go") {
		declared = append(declared, "GET "+path)
	}
	checkWebCases(t, s, routeCases, declared)
}

func testEveryProcedure(t *testing.T, s *secured) {
	var declared []string
	protoregistry.GlobalFiles.RangeFilesByPackage("raftsman.v1", func(file protoreflect.FileDescriptor) bool {
		for i := range file.Services().Len() {
			for service, j := file.Services().Get(i), 0; j < service.Methods().Len(); j++ {
				declared = append(declared, string(service.Name()+"/"+service.Methods().Get(j).Name()))
			}
		}
		return true
	})
	checkWebCases(t, s, procedureCases, declared)
}

// ruleKeys reads the routes of the map named rules in a source file. A server can't have others.
func ruleKeys(t *testing.T, name string) (keys []string) {
	file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
	mustSucceed(t, err)
	for node := range ast.Preorder(file) {
		if spec, ok := node.(*ast.ValueSpec); ok && spec.Names[0].Name == "rules" {
			for _, entry := range spec.Values[0].(*ast.CompositeLit).Elts {
				key, err := strconv.Unquote(entry.(*ast.KeyValueExpr).Key.(*ast.BasicLit).Value)
				mustSucceed(t, err)
				keys = append(keys, key)
			}
		}
	}
	if len(keys) == 0 {
		t.Fatalf("%s has no rules", name)
	}
	return keys
}

// checkWebCases is testEveryKafkaAPI for the HTTP port: at each node and through the gateway.
func checkWebCases(t *testing.T, s *secured, cases []webCase, declared []string) {
	for _, route := range declared {
		if !slices.ContainsFunc(cases, func(c webCase) bool { return c.route == route }) {
			t.Errorf("%s is served, and no case says what it requires", route)
		}
	}
	var all []needs
	for _, c := range cases {
		all = append(all, c.needs)
	}
	s.provide(t, all)
	s.createACLs(t, allowEverything(almighty)...)
	of := s.newSubject(t)
	each := func(phase string, run func(*testing.T, webCase, door)) {
		for _, c := range cases {
			t.Run(phase+"/"+c.route, func(t *testing.T) {
				throughEach(t, s.httpDoors, func(t *testing.T, d door) {
					if c.nodeOnly && d.entry == "http-gateway" {
						s.wantStatus(t, "admin", d.addrs[0], c.call(c.body, of), http.StatusNotFound)
						return
					}
					run(t, c, d)
				})
			})
		}
	}
	s.unchangedBy(t, of, func() { each("denied", func(t *testing.T, c webCase, d door) { c.checkDenied(t, s, d, of) }) })
	each("allowed", func(t *testing.T, c webCase, d door) { c.checkAllowed(t, s, d, of) })
}

// almighty has every ACL, and is no superuser.
const almighty = "almighty"

func (c webCase) call(body string, of subject) webCall {
	fill := strings.NewReplacer("$TOPIC", of.topic, "$GROUP", of.group).Replace
	method, path, plain := strings.Cut(c.route, " ")
	if !plain {
		return procedure(c.route, fill(body))
	}
	return webCall{method: method, path: fill(cmp.Or(c.path, path)), body: fill(body)}
}

func (c webCase) checkDenied(t *testing.T, s *secured, d door, of subject) {
	refused, _ := c.needs.lacking()
	if c.superuser {
		refused = []refusal{{user: stranger}, {user: almighty}}
	}
	of, absent := s.deniedTargets(t, of, c.consumes)
	disguise := strings.NewReplacer(absent.topic, of.topic, absent.group, of.group)
	for _, addr := range d.addrs {
		if !c.public {
			s.wantStatus(t, "", addr, c.call(c.body, of), http.StatusUnauthorized)
		}
		for _, r := range refused {
			body := s.wantStatus(t, r.user, addr, c.call(c.body, of), http.StatusForbidden)
			if other := s.wantStatus(t, r.user, addr, c.call(c.body, absent), http.StatusForbidden); disguise.Replace(other) != body {
				t.Errorf("as %q the answer reveals what exists:\n%s\n%s", r.user, body, other)
			}
		}
	}
}

func (c webCase) checkAllowed(t *testing.T, s *secured, d door, of subject) {
	users, _ := c.needs.enough()
	want, addrs := c.status, d.addrs
	switch {
	case c.public:
		users = []string{""}
	case c.superuser:
		users, addrs = []string{"admin"}, addrs[:1] // node 1 has the partition and the CA
	}
	if want == nil {
		want = []int{http.StatusOK}
	}
	for _, user := range users {
		for _, addr := range addrs[:min(len(addrs), 2)] { // the leader, and a node that forwards
			call := c.call(cmp.Or(c.harmless, c.body), s.renewed(t, of, c.consumes))
			if status, body := call.do(t, s.web(t, user), addr); !slices.Contains(want, status) {
				t.Errorf("as %q: status %d, want %v: %.300s", user, status, want, body)
			}
		}
	}
}
