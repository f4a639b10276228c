package differential

import (
	"fmt"
	"reflect"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// Types of acknowledgements.
const (
	gap = iota
	accept
	release
	reject
	renew
)

const shareMembers, shareSessions = 10, 100

// shareLimits are broker settings that scenarios can reach quickly.
var shareLimits = []string{
	"group.share.min.record.lock.duration.ms=1000", fmt.Sprint("group.share.max.size=", shareMembers), fmt.Sprint("group.share.max.share.sessions=", shareSessions),
}

const earliest = "share.auto.offset.reset=earliest"

// shareBeat is a heartbeat that joins a group, unless fields say otherwise.
func shareBeat(group, member, fields string) string {
	return fmt.Sprintf("ShareGroupHeartbeat 1 {GroupID: %s, MemberID: %s, SubscribedTopicNames: @a, %s}", group, member, fields)
}

// queue creates the topic @a with batches of the given numbers of records in its only partition.
func (s *session) queue(counts ...int) {
	s.topic("@a", 1)
	for _, n := range counts {
		s.must(produce("11", "@a", fmt.Sprintf("{Count: %d}", n)))
	}
}

// shareGroup creates a group with settings, and returns its member a once that is assigned the topic @a.
func (s *session) shareGroup(group string, settings ...string) *worker {
	s.Helper()
	s.must(alterConfigs("1", groupResource, group, configs(append(settings, "share.heartbeat.interval.ms=6000")...)))
	s.await("=6000.*#@a", shareBeat(group, "a", "")) // the interval shows that the settings have arrived
	return s.worker(group, "a")
}

// A worker is a share consumer with a connection of its own. It counts the epochs of its share session.
type worker struct {
	s, link       *session
	group, member string
	epoch         int32
}

func (s *session) worker(group, member string) *worker {
	link := *s
	link.conn = nil
	s.Cleanup(link.disconnect)
	return &worker{s: s, link: &link, group: group, member: member}
}

// call sends "API VERSION" with fields that replace the defaults.
func (w *worker) call(api, fields string) (kmsg.Request, string) {
	if strings.HasPrefix(api, "ShareFetch") {
		fields = "MinBytes: 1, MaxRecords: 500, BatchSize: 500, Topics: {TopicID: @a, Partitions: {}}, " + fields
	}
	req := w.link.requests(fmt.Sprintf("%s {GroupID: %s, MemberID: %s, ShareSessionEpoch: %d, %s}", api, w.group, w.member, w.epoch, fields))[0]
	w.link.send(req)
	resp, text := w.link.receive(req, "CurrentLeader") // clients read it only after a change of leaders
	if resp != nil && reflect.ValueOf(resp).Elem().FieldByName("ErrorCode").IsZero() {
		w.epoch = int32(reflect.ValueOf(req).Elem().FieldByName("ShareSessionEpoch").Int()) + 1
	}
	return req, strings.NewReplacer("AcquisitionLockTimeoutMillis", "Lock", "AcquiredRecords", "Acquired").Replace(text)
}

func (w *worker) ask(what, api, fields string) {
	req, text := w.call(api, fields)
	w.s.record(req, what, text)
}

// poll is a case with one fetch that does not wait.
func (w *worker) poll(what, fields string) { w.ask(what, "ShareFetch 2", fields) }

// acquire fetches until it gets records or an error.
func (w *worker) acquire(api, fields string) (req kmsg.Request, text string) {
	testwait.Within(patience).For(w.s, "records", func() error {
		req, text = w.call(api, "MaxWaitMillis: 100, "+fields)
		if !strings.Contains(text, "Acquired") && !errorName.MatchString(text) {
			return fmt.Errorf("member %s of %s gets %s", w.member, w.group, text)
		}
		return nil
	})
	return req, text
}

// take is a case that waits for records.
func (w *worker) take(what, fields string) {
	req, text := w.acquire("ShareFetch 2", fields)
	w.s.record(req, what, text)
}

func (w *worker) acknowledge(what string, spans ...string) {
	w.ask(what, "ShareAcknowledge 2", acknowledging(spans...))
}

// close ends the share session, which releases the worker's records.
func (w *worker) close() { w.call("ShareAcknowledge 2", "ShareSessionEpoch: -1") }

// span acknowledges offsets with one type, or with one for each.
func span(first, last int, types ...int) string {
	return fmt.Sprintf("{FirstOffset: %d, LastOffset: %d, AcknowledgeTypes: %s}", first, last, strings.ReplaceAll(fmt.Sprint(types), " ", ", "))
}

// acknowledging is the field of a request with acknowledgements for @a.
func acknowledging(spans ...string) string {
	return "Topics: {TopicID: @a, Partitions: {AcknowledgementBatches: [" + strings.Join(spans, ", ") + "]}}, "
}

// only are the fields of a fetch with a strict limit.
func only(records int) string { return fmt.Sprintf("ShareAcquireMode: 1, MaxRecords: %d, ", records) }
