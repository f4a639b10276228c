package testcluster

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"
	"uuid"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// console sends the requests of dialogs to node 1.
type console struct {
	*testing.T
	c   *Cluster
	adm *kadm.Client
	key string // of changes
}

func (c console) post(action, body string) (status int, response string) {
	c.Helper()
	req, err := http.NewRequestWithContext(c.Context(), http.MethodPost, "http://"+c.c.Member(1).Node.HTTPAddr()+"/api/dashboard/"+action, strings.NewReader(body))
	mustSucceed(c.T, err)
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("Idempotency-Key", c.key)
	resp, err := http.DefaultClient.Do(req)
	mustSucceed(c.T, err)
	defer resp.Body.Close()
	data, err := io.ReadAll(resp.Body)
	mustSucceed(c.T, err)
	return resp.StatusCode, string(data)
}

// want checks a response, and returns its fields.
func (c console) want(action, body string, status int, text string) (fields map[string]json.RawMessage) {
	c.Helper()
	got, response := c.post(action, body)
	if got != status || !strings.Contains(response, text) {
		c.Fatalf("%s %s: %d %s, want %d and %s", action, body, got, response, status, text)
	}
	mustSucceed(c.T, json.Unmarshal([]byte(response), &fields))
	return fields
}

// topic creates a topic with one partition, and returns the fields that name it in a request.
func (c console) topic(name string, records int) string {
	c.Helper()
	c.c.create(c.T, c.adm, name, 1)
	producer := c.c.Client()
	for range records {
		mustSucceed(c.T, producer.ProduceSync(c.Context(), &kgo.Record{Topic: name, Value: []byte("x")}).FirstErr())
	}
	m, err := c.adm.Metadata(kadm.WithAuthorizedOps(c.Context()), name)
	mustSucceed(c.T, err)
	return fmt.Sprintf(`"topic":%q,"id":"%s"`, name, uuid.UUID(m.Topics[name].ID))
}

// queue makes a share group with a worker that holds all jobs of the topic with the same name.
func (c console) queue(name string, jobs int, settings string) (worker *kgo.Client, settle func(how kgo.AckStatus, offsets ...int)) {
	c.Helper()
	c.topic(name, jobs)
	c.want("alter-group", fmt.Sprintf(`{"group":%q,"config":{"share.auto.offset.reset":"earliest","share.record.lock.duration.ms":"1m"%s}}`, name, settings), http.StatusOK, "")
	worker = c.c.Client(kgo.ShareGroup(name), kgo.ConsumeTopics(name))
	held := worker.PollFetches(c.Context()).Records()
	if len(held) != jobs {
		c.Fatalf("the worker holds %d jobs", len(held))
	}
	return worker, func(how kgo.AckStatus, offsets ...int) {
		for _, offset := range offsets {
			held[offset].Ack(how)
		}
		mustSucceed(c.T, worker.FlushAcks(c.Context()))
	}
}

// await repeats a preview until it has a text, and returns its fields.
func (c console) await(action, body, text string) map[string]json.RawMessage {
	c.Helper()
	testwait.For(c.T, action, func() error {
		_, response := c.post(action, body)
		return wantText(response, text)
	})
	return c.want(action, body, http.StatusOK, text)
}

// TestConsoleChanges: an action does what its dialog has shown, once, or nothing.
func TestConsoleChanges(t *testing.T) {
	t.Parallel()
	c := Start(t, 1, nil)
	adm := kadm.NewClient(c.Client())
	for _, tc := range []struct {
		name string
		run  func(console)
	}{
		{"a repeated request", console.repeatsRequest},
		{"a re-created topic", console.recreatesTopic},
		{"a re-created group", console.recreatesGroup},
		{"changed settings", console.changesSettings},
		{"a changed quota", console.changesQuota},
		{"changed nodes", console.changesNodes},
		{"a newer transaction", console.beginsAnotherTransaction},
		{"a queue's reset", console.resetsQueue},
		{"a redrive of letters", console.redrivesLetters},
		{"a redrive of dropped jobs", console.redrivesDropped},
		{"a reset of a whole group", console.resetsOwnPartitions},
		{"keys", console.producesKeys},
		{"a loop of dead letters", console.refusesLetterLoop},
		{"without etcd", console.losesEtcd},
	} {
		t.Run(tc.name, func(t *testing.T) { tc.run(console{T: t, c: c, adm: adm}) })
	}
}

func (c console) repeatsRequest() {
	record := "{" + c.topic("once", 0) + `,"value":"x"}`
	for offset, key := range []string{"first", "second"} {
		c.key = key
		c.want("produce", record, http.StatusOK, fmt.Sprintf(`"offset":%d`, offset))
		c.want("produce", record, http.StatusOK, fmt.Sprintf(`"offset":%d`, offset))
	}
}

func (c console) recreatesTopic() {
	old := c.topic("again", 0)
	c.want("delete-topic", "{"+old+"}", http.StatusOK, "")
	c.topic("again", 0)
	for action, more := range map[string]string{
		"produce": `,"value":"x"`, "alter-topic": `,"partitions":2`, "empty-topic": "", "delete-topic": "", "move-partition": `,"replicas":[1]`,
	} {
		c.want(action, "{"+old+more+"}", http.StatusNotFound, "created again")
	}
}

func (c console) recreatesGroup() {
	c.topic("read", 3)
	commit := func(at int64) {
		mustSucceed(c.T, c.adm.CommitAllOffsets(c.Context(), "readers", kadm.Offsets{"read": {0: {Topic: "read", At: at, LeaderEpoch: -1}}}))
	}
	commit(1)
	deletion := c.want("delete-group", `{"group":"readers","dry_run":true}`, http.StatusOK, `"partitions":{"read":1}`)
	reset := c.want("reset-group", `{"group":"readers","to":"end"}`, http.StatusOK, `{"repeats":0,"skips":2}`)
	remove := fmt.Sprintf(`{"group":"readers","version":%s}`, deletion["version"])
	c.want("delete-group", remove, http.StatusOK, "")
	commit(2)
	c.want("delete-group", remove, http.StatusConflict, "changed after the preview")
	c.want("reset-group", fmt.Sprintf(`{"group":"readers","plan":%s,"version":%s}`, reset["plan"], reset["version"]), http.StatusConflict, "changed since the preview")
}

func (c console) changesSettings() {
	topic := c.topic("settings", 0)
	edit := topic + `,"config":{"retention.ms":"1d"},"seen":{"retention.ms":"604800000"}`
	preview := c.want("alter-topic", "{"+edit+`,"dry_run":true}`, http.StatusOK, "may lose records")
	c.want("alter-topic", "{"+topic+`,"config":{"cleanup.policy":"compact,delete"}}`, http.StatusOK, "")
	c.want("alter-topic", fmt.Sprintf(`{%s,"version":%s}`, edit, preview["version"]), http.StatusConflict, "another setting changed")
	c.want("alter-topic", "{"+edit+"}", http.StatusOK, "")
	c.want("alter-topic", "{"+edit+"}", http.StatusConflict, "retention.ms was changed to 1")

	edit = `{"group":"workers","config":{"share.auto.offset.reset":"earliest"},"seen":{"share.auto.offset.reset":"latest"}}`
	c.want("alter-group", edit, http.StatusOK, "")
	c.want("alter-group", edit, http.StatusConflict, "was changed to earliest")
}

func (c console) changesQuota() {
	for _, entity := range []string{`"user":"alice"`, `"user":"alice","client_id":"<default>"`, `"client_id":"<default>"`} {
		set := func(value, seen string, status int) {
			c.Helper()
			c.want("set-quota", fmt.Sprintf(`{%s,"limits":{"producer_byte_rate":%q},"seen":{"producer_byte_rate":%s}}`, entity, value, seen), status, "")
		}
		set("2000", "1000", http.StatusConflict)
		set("1000", "null", http.StatusOK)
		set("2000", "null", http.StatusConflict)
		set("none", "3000", http.StatusConflict)
		set("2000", "1000", http.StatusOK)
	}
}

func (c console) changesNodes() {
	c.want("move-partition", "{"+c.topic("moved", 0)+`,"replicas":[1],"seen":[2]}`, http.StatusConflict, "was moved")
	c.want("drain", `{"node":1,"undo":true,"seen":"drained"}`, http.StatusConflict, "was undrained")
}

func (c console) beginsAnotherTransaction() {
	r := c.c.transacting(c.T, "billing")
	p := r.producer()
	begin := func() (abort string) {
		r.begin(p, "x")
		t, err := clientutil.DescribeTransaction(c.Context(), c.adm, "billing")
		mustSucceed(c.T, err)
		return fmt.Sprintf(`{"id":"billing","seen":{"producer":%d,"epoch":%d,"started":%q}}`, t.Producer, t.Epoch, t.Started.Format(time.RFC3339Nano))
	}
	first := begin()
	r.end(p, kgo.TryCommit)
	begin()
	c.want("abort-transaction", first, http.StatusConflict, "has begun another")
	r.end(p, kgo.TryCommit)
	c.want("abort-transaction", begin(), http.StatusOK, "")
}

func (c console) resetsQueue() {
	worker, settle := c.queue("reset", 5, "")
	settle(kgo.AckAccept, 1, 2, 4)
	settle(kgo.AckRelease, 0, 3)
	worker.Close()
	c.await("reset-group", `{"group":"reset","to":"start"}`, `"from":0,"to":0}],"effects":[{"repeats":3,"skips":0}]`)
	preview := c.want("reset-group", `{"group":"reset","to":"2"}`, http.StatusOK, `{"repeats":2,"skips":1}`)
	c.want("reset-group", fmt.Sprintf(`{"group":"reset","plan":%s,"version":%s}`, preview["plan"], preview["version"]), http.StatusOK, "")
	c.want("reset-group", `{"group":"reset","to":"end"}`, http.StatusOK, `{"repeats":0,"skips":3}`)
}

// confirmed is the request that carries out a previewed redrive.
func confirmed(request string, preview map[string]json.RawMessage) string {
	return fmt.Sprintf(`{%s,"execute":true,"scope":%s,"version":%s}`, request, preview["scope"], preview["version"])
}

func (c console) redrivesLetters() {
	c.want("create-topic", `{"topic":"dlq.mail","partitions":1,"config":{"errors.deadletterqueue.group.enable":"true"}}`, http.StatusOK, "")
	_, settle := c.queue("mail", 4, `,"errors.deadletterqueue.topic.name":"dlq.mail"`)
	const request = `"group":"mail","dead_letter_topic":"dlq.mail"`
	settle(kgo.AckReject, 0, 1, 2)
	before := c.await("redrive", "{"+request+"}", `"letters":3,"dropped":0,"redriven":3`)

	_, err := clientutil.Topics{Client: c.c.Client(), Timeout: time.Minute}.Trim(c.Context(), "mail", map[int32]int64{0: 1})
	mustSucceed(c.T, err)
	c.want("redrive", confirmed(request, before), http.StatusConflict, "changed after the preview")
	c.want("redrive", "{"+request+"}", http.StatusOK, `"redriven":0,"duplicates":0,"appended":0,"skipped":0,"missing":1`)

	const skipping = request + `,"skip_missing":true`
	preview := c.want("redrive", "{"+skipping+"}", http.StatusOK, `"redriven":2`)
	settle(kgo.AckReject, 3)
	c.await("redrive", "{"+skipping+"}", `"redriven":3`)
	c.want("redrive", confirmed(skipping, preview), http.StatusOK, `"redriven":2,"duplicates":0,"appended":0,"skipped":1`)
	c.want("redrive", "{"+request+"}", http.StatusOK, `"letters":1,"dropped":0,"redriven":1`)
}

func (c console) redrivesDropped() {
	_, settle := c.queue("drops", 4, "")
	const request = `"group":"drops"`
	settle(kgo.AckReject, 1)
	outdated := c.await("redrive", "{"+request+"}", `"redriven":1`)
	settle(kgo.AckReject, 0)
	preview := c.await("redrive", "{"+request+"}", `"redriven":2`)
	c.want("redrive", confirmed(request, outdated), http.StatusConflict, "changed after the preview")
	settle(kgo.AckReject, 2)
	c.want("redrive", confirmed(request, preview), http.StatusOK, `"redriven":2`)
	c.want("redrive", "{"+request+"}", http.StatusOK, `"redriven":1`)
}

func (c console) losesEtcd() {
	topic := c.topic("late", 0)
	c.c.Etcd.Freeze() // the node has yet to notice
	c.want("create-topic", `{"topic":"never"}`, http.StatusServiceUnavailable, "etcd")
	c.c.Etcd.Thaw()
	c.c.Etcd.Cut()
	defer c.c.Etcd.Mend(c.T)
	testwait.For(c.T, "the node to miss etcd", func() error {
		_, response := c.post("create-topic", `{"topic":"never"}`)
		return wantText(response, `"unchanged":true`)
	})
	for _, action := range []string{"alter-topic", "delete-topic", "alter-group", "set-quota", "set-user", "delete-user", "create-acl", "delete-acl", "drain", "move-partition"} {
		c.want(action, "{}", http.StatusServiceUnavailable, "node 1 cannot reach etcd")
	}
	c.want("produce", "{"+topic+`,"value":"x"}`, http.StatusOK, `"offset":0`)
}
