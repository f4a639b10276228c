package testcluster

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/httpapi/dashboard"
	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// awaitLosses checks the metrics, and what a client is told.
func (q letterQueue) awaitLosses(client *kgo.Client, dropped, removed int) {
	q.t.Helper()
	testwait.For(q.t, "the losses of "+q.name, func() error {
		positions := clientutil.ShareOffsets(q.t.Context(), kadm.NewClient(client), []string{q.name})[q.name].Positions(nil, nil)
		clientutil.AddShareReports(q.t.Context(), client, q.name, positions)
		for cause, want := range map[string]int{"dropped": dropped, "removed": removed} {
			labels := fmt.Sprintf(`{cause=%q,group=%q,topic=%[2]q}`, cause, q.name)
			if n, at := q.total("raftsman_group_lost_records"+labels), q.total("raftsman_group_lost_timestamp_seconds"+labels); int(n) != want || (at > 0) != (want > 0) {
				time.Sleep(2 * time.Second) // scrapes are costly, and the values change every 5 s
				return fmt.Errorf("%s: %v at %v", labels, n, at)
			}
		}
		text, _ := json.Marshal(clientutil.SumShareReports(positions))
		return wantText(string(text), fmt.Sprintf(`"dropped":%d,"removed":%d,`, dropped, removed))
	})
}

func TestLostJobsAreReported(t *testing.T) {
	t.Parallel()
	s := startLetterCluster(t)
	gateway := s.Client(kgo.SeedBrokers(s.startKafkaGateway()))
	discarded, exhausted := s.filledLetterQueue("discarded", 1, 7, false), s.filledLetterQueue("exhausted", 3, 2, false)
	discarded.fail(kgo.AckReject)
	discarded.awaitLosses(gateway, 0, 0)
	discarded.configure(map[string]string{})
	discarded.awaitLosses(gateway, 7, 0)

	exhausted.configure(map[string]string{config.ShareOffsetReset: "earliest", config.ShareDeliveryLimit: "2", config.ShareHeartbeatInterval: "100"})
	s.Sync()
	exhausted.fail(kgo.AckRelease)
	s.write("exhausted", 5)
	_, err := s.admin.DeleteRecords(t.Context(), kadm.Offsets{"exhausted": {0: {Topic: "exhausted", At: 6}}})
	mustSucceed(t, err)
	exhausted.awaitLosses(gateway, 6, 4)
	mustSucceed(t, set(t.Context(), s.admin, "exhausted", "retention.ms", "1"))
	exhausted.awaitLosses(gateway, 6, 15)

	for id := int32(1); id <= 3; id++ {
		s.Stop(id)
		s.Restart(id)
		exhausted.awaitLosses(gateway, 6, 15)
	}
}

func TestConsoleFindsOwnDeadLetters(t *testing.T) {
	t.Parallel()
	s := startLetterCluster(t)
	q := s.filledLetterQueue("q", 2, 8, true)
	q.createDestination(2)
	q.fail(kgo.AckReject)
	s.awaitLetters("written_total", 16)
	var later []*kgo.Record
	for range 3000 {
		later = append(later, &kgo.Record{Topic: "dlq.q", Headers: []kgo.RecordHeader{{Key: "__dlq.errors.group", Value: []byte("qq")}}})
	}
	mustSucceed(t, s.Client(kgo.RecordPartitioner(kgo.ManualPartitioner())).ProduceSync(t.Context(), later...).FirstErr())
	for query, want := range map[string]struct {
		letters int
		newest  int64
	}{"q": {16, 7}, "q&count=3": {3, 7}, "qq": {50, 3007}, "none": {}} {
		var got dashboard.Tail
		mustSucceed(t, json.Unmarshal([]byte(s.Cluster.read(t, 1, "/api/dashboard/records?topic=dlq.q&dead_letters_of="+query)), &got))
		if len(got.Records) != want.letters || got.Cut != "" || want.letters > 0 && got.Records[0].Offset != want.newest {
			t.Errorf("%s: %+v, want %+v", query, got, want)
		}
	}
}

// A queue's figures, settings and dead letters each need their own permission.
func testConsoleQueue(t *testing.T, s *secured) {
	topic, group, addr := s.newSubject(t).topic, s.unique(readersGroup), s.httpDoors[0].addrs[0]
	s.administer(t, &kmsg.AlterShareGroupOffsetsRequest{GroupID: group, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{{
		Topic: topic, Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{}},
	}}})
	page, letters := webCall{path: "/api/dashboard/group?name=" + group}, webCall{path: "/api/dashboard/records?topic=" + topic + "&dead_letters_of=" + group}
	for _, tc := range []struct {
		permit       permit
		shows, hides string
		letters      int
	}{
		{onTopic(opDescribe), "in_flight", config.DeadLetterTopic, http.StatusForbidden},
		{onGroup(opDescribeConfigs), config.DeadLetterTopic, "in_flight", http.StatusForbidden},
		{onTopic(opRead), "no_settings", config.DeadLetterTopic, http.StatusOK},
	} {
		user := s.userWith(t, onGroup(opDescribe), tc.permit)
		if body := s.awaitBody(t, user, addr, page, tc.shows); strings.Contains(body, tc.hides) {
			t.Errorf("%v reveals %s: %s", tc.permit, tc.hides, body)
		}
		s.wantStatus(t, user, addr, letters, tc.letters)
	}
}
