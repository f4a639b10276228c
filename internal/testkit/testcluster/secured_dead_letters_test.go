package testcluster

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/kafka/clientutil"
	"github.com/raftsman/raftsman/internal/kafka/config"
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
			clientutil.SetAuthor(&c.UnknownTags, author)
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
