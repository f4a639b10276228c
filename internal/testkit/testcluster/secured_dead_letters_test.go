package testcluster

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

func testDeadLetterCopies(t *testing.T, s *secured) {
	const reject = 3
	letters := permit{kmsg.ACLResourceTypeTopic, "dlq.", opAll}
	user := func(more ...permit) string { return s.userWith(t, append(more, onGroup(opAll), letters)...) }
	outsider, reader, operator := user(), user(onTopic(opRead)), user(onCluster(kmsg.ACLOperationAlter))
	throughEach(t, s.kafkaDoors, func(t *testing.T, d door) {
		var group, dlq string
		alter := func(user string, kind kmsg.ConfigResourceType, resource, name, value, author string) {
			c := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: &value}
			if author != "" {
				tagged.KeptAuthor.Set(&c, author)
			}
			wantErrors(t, name, s.ask(t, user, d, &kmsg.IncrementalAlterConfigsRequest{Version: 1, Resources: []kmsg.IncrementalAlterConfigsRequestResource{
				{ResourceType: kind, ResourceName: resource, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{c}},
			}}))
		}
		const ofGroup = kmsg.ConfigResourceTypeGroupConfig
		names := func(user string) func() {
			return func() { alter(user, ofGroup, group, config.DeadLetterTopic, dlq, "") }
		}
		enables := func(user string) func() {
			return func() { alter(user, ofGroup, group, config.DeadLetterCopy, "true", "") }
		}
		namesFor := func(user, author string) func() {
			return func() { alter(user, ofGroup, group, config.DeadLetterTopic, dlq, "principal=User:"+author) }
		}
		replaces := func(user string) func() {
			return func() {
				wantErrors(t, "AlterConfigs", s.ask(t, user, d, &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{
					ResourceType: ofGroup, ResourceName: group,
					Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: config.DeadLetterTopic, Value: &dlq}, {Name: config.DeadLetterCopy, Value: new("true")}},
				}}}))
			}
		}
		f := func(wantCopy bool, steps ...func()) {
			t.Helper()
			group, dlq = s.unique(readersGroup), s.unique("dlq.")
			s.createTopic(t, dlq)
			alter("admin", kmsg.ConfigResourceTypeTopic, dlq, config.DeadLetterOptIn, "true", "")
			for _, step := range steps {
				step()
			}
			of := s.newSubject(t) // the topic is younger than the settings
			of.group = group
			s.administer(t, shareResetOf(group, of.topic, 0))
			worker := dialWire(t, s.Brokers()[0], s.tlsOf(t, "admin"), nil)
			defer worker.Close()
			wantAcquired(t, worker.ask(t, shareFetchOf(of, 0)), "0#1")
			wantErrors(t, "rejecting", worker.ask(t, shareAckOf(of, 1, 0, reject)))
			testwait.True(t, "the letter", func() bool { return s.endOf(t, dlq) > 0 })
			resp := worker.ask(t, &kmsg.FetchRequest{Version: 4, ReplicaID: -1, MaxBytes: 1 << 20, Topics: []kmsg.FetchRequestTopic{
				{Topic: dlq, Partitions: []kmsg.FetchRequestTopicPartition{{PartitionMaxBytes: 1 << 20}}},
			}}).(*kmsg.FetchResponse)
			if batch := string(resp.Topics[0].Partitions[0].RecordBatches); !strings.Contains(batch, group) || strings.Contains(batch, "kept") != wantCopy {
				t.Errorf("the letter is %q", batch)
			}
		}
		f(false, replaces(outsider))
		f(false, names(outsider), enables("admin"))
		f(false, enables("admin"), names(outsider))
		f(false, names("admin"), enables(outsider))
		f(false, enables("admin"), namesFor(outsider, "admin"))
		f(false, enables("admin"), namesFor("admin", outsider)) // as a restore does
		f(true, names(reader), enables(reader))
		f(true, replaces(operator))
		f(true, replaces("admin"), replaces(outsider))
		f(true, replaces(outsider), replaces(reader))
	})
}

// The console redrives with the node's rights, so it has to check the user's.
func testConsoleRedrive(t *testing.T, s *secured) {
	const reject = 3
	of, dlq, addr := s.newSubject(t), s.unique("dlq."), s.httpDoors[0].addrs[0]
	of.group = s.unique(readersGroup)
	s.createTopic(t, dlq)
	s.wantStatus(t, "admin", addr, webCall{path: "/api/dashboard/alter-topic", body: fmt.Sprintf(`{"topic":%q,"config":{%q:"true"}}`, dlq, config.DeadLetterOptIn)}, http.StatusOK)
	letters := permit{kmsg.ACLResourceTypeTopic, "dlq.", opRead}
	worker, outsider := s.userWith(t, letters, onGroup(opRead), onTopic(opRead)), s.userWith(t, letters, onGroup(opRead))
	name := webCall{path: "/api/dashboard/alter-group", body: fmt.Sprintf(`{"group":%q,"config":{%q:%q}}`, of.group, config.DeadLetterTopic, dlq)}
	s.wantStatus(t, worker, addr, name, http.StatusForbidden)
	s.wantStatus(t, "admin", addr, name, http.StatusOK)
	s.administer(t, shareResetOf(of.group, of.topic, 0))
	wire := dialWire(t, s.Brokers()[0], s.tlsOf(t, "admin"), nil)
	defer wire.Close()
	wantAcquired(t, wire.ask(t, shareFetchOf(of, 0)), "0#1")
	wantErrors(t, "rejecting", wire.ask(t, shareAckOf(of, 1, 0, reject)))
	count := webCall{path: "/api/dashboard/letters?topic=" + dlq + "&group=" + of.group}
	s.awaitBody(t, worker, addr, count, `"redriven":1`)

	redrive := webCall{path: "/api/dashboard/redrive", body: fmt.Sprintf(`{"group":%q,"dead_letter_topic":%q,"execute":true}`, of.group, dlq)}
	s.wantStatus(t, s.userWith(t, letters, onGroup(opDescribe), onTopic(opRead)), addr, redrive, http.StatusForbidden)
	s.wantStatus(t, s.userWith(t, onGroup(opRead), onTopic(opRead)), addr, redrive, http.StatusForbidden)
	s.wantStatus(t, s.userWith(t, letters, onGroup(opRead), onTopic(opDescribe)), addr, redrive, http.StatusForbidden)
	for _, call := range []webCall{count, redrive} {
		if body := s.wantStatus(t, outsider, addr, call, http.StatusOK); strings.Contains(body, of.topic) {
			t.Errorf("%s names the jobs' topic: %s", call.path, body)
		}
	}
	if body := s.wantStatus(t, worker, addr, redrive, http.StatusOK); !strings.Contains(body, `"redriven":1`) {
		t.Errorf("the redrive: %s", body)
	}
	s.audit.await(t, worker, "event", "change", "result", "ok", "request", "POST "+redrive.path)
	s.awaitBody(t, worker, addr, count, `"earlier":1`)

	wantAcquired(t, wire.ask(t, shareFetchOf(of, 2)), "0#1")
	wantErrors(t, "rejecting again", wire.ask(t, shareAckOf(of, 3, 0, reject)))
	s.awaitBody(t, worker, addr, count, `"redriven":1`)
	s.administer(t, &kmsg.DeleteRecordsRequest{TimeoutMillis: 10_000, Topics: []kmsg.DeleteRecordsRequestTopic{
		{Topic: of.topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: -1}}},
	}})
	skip := func(execute bool, version string) webCall {
		body := fmt.Sprintf(`{"group":%q,"dead_letter_topic":%q,"skip_missing":true,"execute":%t,"version":%q}`, of.group, dlq, execute, version)
		return webCall{path: redrive.path, body: body}
	}
	s.wantStatus(t, worker, addr, skip(true, ""), http.StatusBadRequest)
	s.wantStatus(t, worker, addr, skip(true, "another"), http.StatusConflict)
	var preview struct{ Version string }
	mustSucceed(t, json.Unmarshal([]byte(s.wantStatus(t, worker, addr, skip(false, ""), http.StatusOK)), &preview))
	if body := s.wantStatus(t, worker, addr, skip(true, preview.Version), http.StatusOK); !strings.Contains(body, `"skipped":1`) {
		t.Errorf("the redrive of a missing record: %s", body)
	}
}
