package testcluster

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// auditLog has the lines of all nodes.
type auditLog struct {
	mu    sync.Mutex
	lines bytes.Buffer
}

func (l *auditLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lines.Write(p)
}

func (l *auditLog) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lines.String()
}

// await waits for a line about a user on this machine with some fields, given as names and values.
func (l *auditLog) await(t *testing.T, user string, fields ...string) {
	t.Helper()
	principal := `"principal":"User:` + user + `"`
	testwait.True(t, fmt.Sprintf("an audit line with %s and %q", principal, fields), func() bool {
		for text := range strings.Lines(l.String()) {
			if !strings.Contains(text, principal) {
				continue
			}
			var line map[string]any
			mustSucceed(t, json.Unmarshal([]byte(text), &line))
			matches := line["host"] == "127.0.0.1" && line["time"] != nil
			for i := 0; i < len(fields); i += 2 {
				matches = matches && fmt.Sprint(line[fields[i]]) == fields[i+1]
			}
			if matches {
				return true
			}
		}
		return false
	})
}

// The audit log names the client and its entry point, also where a gateway or the node's own
// Kafka client does the work.
func testAuditLog(t *testing.T, s *secured) {
	of := s.newSubject(t)
	newUser := func(t *testing.T) string {
		user := s.userWith(t, onTopic(opAll), onGroup(opAll), onCluster(opAll))
		s.setPassword(t, user, 1)
		return user
	}
	changes := map[kmsg.Key]bool{
		kmsg.CreateTopics: true, kmsg.DeleteTopics: true, kmsg.CreatePartitions: true, kmsg.DeleteRecords: true, kmsg.AlterConfigs: true,
		kmsg.IncrementalAlterConfigs: true, kmsg.DeleteGroups: true, kmsg.OffsetDelete: true, kmsg.ElectLeaders: true, kmsg.AlterPartitionAssignments: true,
		kmsg.CreateACLs: true, kmsg.DeleteACLs: true, kmsg.AlterClientQuotas: true, kmsg.AlterUserSCRAMCredentials: true,
		kmsg.AlterShareGroupOffsets: true, kmsg.DeleteShareGroupOffsets: true,
	}
	throughEach(t, s.kafkaDoors, func(t *testing.T, d door) {
		user := newUser(t)
		if _, err := dialWire(t, d.addrs[0], s.tlsOf(t, ""), nil).login(passwordMechanisms(user, "wrong")[0], 1); err == nil {
			t.Error("a wrong password is accepted")
		}
		s.audit.await(t, user, "event", "login", "result", "failed", "entry", d.entry, "mechanism", "SCRAM-SHA-256")
		s.loggedIn(t, d.addrs[0], passwordMechanisms(user, userPassword)[0]).ask(t, metadataOf("forbidden"))
		s.audit.await(t, user, "event", "login", "result", "ok", "entry", d.entry, "mechanism", "SCRAM-SHA-256")
		s.audit.await(t, user, "event", "denial", "result", "denied", "entry", d.entry, "request", "Metadata", "operation", "describe", "resource", "topic:forbidden")
		for _, c := range kafkaCases(t) {
			if key := c.request(of).Key(); changes[kmsg.Key(key)] && c.variant != "by id" || c.variant == "creating" {
				s.ask(t, user, d, c.at(max(c.from, min(1, c.request(of).MaxVersion())), s.renewed(t, of, c.consumes)))
				s.audit.await(t, user, "event", "change", "entry", d.entry, "request", kmsg.NameForKey(key))
			}
		}
	})

	of = s.newSubject(t)
	throughEach(t, s.httpDoors, func(t *testing.T, d door) {
		user, addr := newUser(t), d.addrs[0]
		s.wantStatus(t, "", addr, webCall{path: "/whoami", header: basic(user, "wrong")}, http.StatusUnauthorized)
		s.audit.await(t, user, "event", "login", "result", "failed", "entry", d.entry)
		s.wantStatus(t, user, addr, procedure("TopicService/DescribeTopic", `{"name":"forbidden"}`), http.StatusForbidden)
		s.audit.await(t, user, "event", "login", "result", "ok", "entry", d.entry, "mechanism", "certificate")
		s.audit.await(t, user, "event", "denial", "entry", d.entry, "request", "/raftsman.v1.TopicService/DescribeTopic", "resource", "topic:forbidden")
		s.wantStatus(t, user, addr, webCall{method: http.MethodPut, path: "/rebalance", body: `{"paused":true}`}, http.StatusOK)
		s.audit.await(t, user, "event", "change", "result", "ok", "entry", d.entry, "request", "PUT /rebalance", "detail", `{"paused":true}`)
		recordedAs := map[string]string{
			"TopicService/CreateTopic": "CreateTopics", "TopicService/DeleteTopic": "DeleteTopics", "TopicService/AddPartitions": "CreatePartitions",
		}
		for _, method := range []string{
			"TopicService/AlterTopicConfig", "TopicService/DeleteRecords", "GroupService/ResetGroup", "GroupService/DeleteGroup",
			"NodeService/DrainNode", "NodeService/UndrainNode", "NodeService/DecommissionNode",
		} {
			recordedAs[method] = "/raftsman.v1." + method
		}
		for _, c := range procedureCases {
			if request := recordedAs[c.route]; request != "" {
				body, result := c.body, "ok"
				if c.harmless != "" {
					body, result = c.harmless, "failed"
				}
				c.call(body, s.renewed(t, of, c.consumes)).do(t, s.web(t, user), addr)
				s.audit.await(t, user, "event", "change", "result", result, "entry", d.entry, "request", request)
			}
		}
	})
	for line := range strings.Lines(s.audit.String()) {
		if strings.Contains(line, userPassword) || strings.Contains(line, `"principal":"Node:`) || strings.Contains(line, `"principal":"Gateway:`) {
			t.Errorf("the audit log has a password, or the cluster's own traffic: %s", line)
		}
	}
}

// In report-only mode a denial is recorded and not enforced, but logins are still required, and
// nobody can give themselves rights that would outlast the mode.
func testReportOnly(t *testing.T, s *secured) {
	setMode := func(reportOnly bool) {
		for id := range int32(3) {
			mustSucceed(t, s.Member(id+1).Node.ReloadSecurity(reportOnly))
		}
	}
	setMode(true)
	defer setMode(false)
	throughEach(t, s.kafkaDoors, func(t *testing.T, d door) {
		user := s.unique("user")
		wantErrors(t, "Produce", s.ask(t, user, d, produceTo(ordersTopic, "reported")))
		s.audit.await(t, user, "event", "denial", "result", "would-deny", "request", "Produce", "operation", "write", "resource", "topic:orders")
		wantListed(t, "Metadata", string(s.ask(t, user, d, new(kmsg.MetadataRequest)).AppendTo(nil)), ordersTopic, user)
		for _, req := range []kmsg.Request{createACLsOf(onCluster(opAll).allow(user)), deleteACLsOf("admin"), setCredential(t, "admin", 1)} {
			wantErrors(t, kmsg.NameForKey(req.Key()), s.ask(t, user, d, req), kerr.ClusterAuthorizationFailed)
		}
		dialWire(t, d.addrs[0], s.tlsOf(t, ""), nil).wantClosed(t, metadataOf(ordersTopic))
	})
	throughEach(t, s.httpDoors, func(t *testing.T, d door) {
		user, addr := s.unique("user"), d.addrs[0]
		s.wantStatus(t, user, addr, fetchOrders(nil), http.StatusOK)
		s.audit.await(t, user, "result", "would-deny", "request", "/raftsman.v1.RecordService/Fetch", "operation", "read")
		s.wantStatus(t, user, addr, webCall{path: "/nodes"}, http.StatusOK)
		s.audit.await(t, user, "result", "would-deny", "request", "GET /nodes")
		s.wantStatus(t, "", addr, fetchOrders(nil), http.StatusUnauthorized)
	})
	addr := s.httpDoors[0].addrs[0]
	s.wantStatus(t, stranger, addr, webCall{path: "/security/join-tokens", body: "{}"}, http.StatusForbidden)
	view := webCall{path: "/cluster/view"}
	const verifier = "stored_key"
	if !strings.Contains(s.wantStatus(t, "admin", addr, view, http.StatusOK), verifier) || strings.Contains(s.wantStatus(t, stranger, addr, view, http.StatusOK), verifier) {
		t.Error("the superuser, and nobody else, must get the users' verifiers")
	}
}
