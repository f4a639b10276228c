package testcluster

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/httpapi/dashboard"
	"github.com/raftsman/raftsman/internal/testkit/testregistry"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

func postToConsole(t *testing.T, c *Cluster, path, body string) *http.Response {
	t.Helper()
	client := http.Client{Timeout: time.Minute}
	resp, err := client.Post("http://"+c.Member(1).Node.HTTPAddr()+"/api/dashboard/"+path, "application/json", strings.NewReader(body))
	mustSucceed(t, err)
	t.Cleanup(func() { resp.Body.Close() })
	return resp
}

func TestDashboardPreviewsASetting(t *testing.T) {
	t.Parallel()
	c := Start(t, 1, nil)
	c.create(t, kadm.NewClient(c.Client()), "t", 1)
	const loss = "[topic t may lose records: retention.ms goes from 7d to 1d]"
	for _, step := range [][2]string{{"true", loss}, {"false", loss}, {"true", "[]"}} {
		var got struct{ Warnings []string }
		mustSucceed(t, json.NewDecoder(postToConsole(t, c, "alter-topic", `{"topic":"t","config":{"retention.ms":"1d"},"dry_run":`+step[0]+`}`).Body).Decode(&got))
		if fmt.Sprint(got.Warnings) != step[1] {
			t.Errorf("dry_run %s: got %q, want %s", step[0], got.Warnings, step[1])
		}
	}
}

func TestDashboardTailOfWideTopic(t *testing.T) {
	t.Parallel()
	c := Start(t, 1, nil)
	client, began := c.Client(kgo.RecordPartitioner(kgo.ManualPartitioner())), time.Now()
	c.create(t, kadm.NewClient(client), "wide", 60)
	written, padding := 0, make([]byte, 100<<10) // in all, more than a tail unpacks at a time
	for _, spread := range []int{60, 1, 7} {
		var records []*kgo.Record
		for i := range 120 {
			written++
			records = append(records, &kgo.Record{Topic: "wide", Partition: int32(59 - i%spread), Value: fmt.Append(nil, written), Timestamp: began.Add(time.Duration(written) * time.Millisecond)})
		}
		if spread == 60 {
			for _, r := range records {
				r.Key = padding
			}
		}
		mustSucceed(t, client.ProduceSync(t.Context(), records...).FirstErr())
		tail, _ := whole(t, c.Member(1), "records?topic=wide", func(tail dashboard.Tail) bool {
			return tail.Cut == "" && tail.Records[0].Value.Text == fmt.Sprint(written)
		})
		if len(tail.Records) != 50 || tail.Records[49].Value.Text != fmt.Sprint(written-49) {
			t.Errorf("with the latest records in %d partitions: %+v", spread, tail)
		}
	}
}

func TestDashboardPartialSearch(t *testing.T) {
	t.Parallel()
	c := Start(t, 1, nil)
	r := c.transacting(t, "t")
	search := func(options, warning string) (e dashboard.SearchEvent) {
		t.Helper()
		for events := json.NewDecoder(postToConsole(t, c, "search", `{"topic":"t",`+options+`}`).Body); e.End == ""; {
			mustSucceed(t, events.Decode(&e))
		}
		if e.Partial != (warning != "") || !strings.Contains(fmt.Sprint(e.Warnings), warning) {
			t.Errorf("%s: %+v, want the warning %q", options, e, warning)
		}
		return e
	}
	p := r.producer()
	r.begin(p, "open")
	search(`"read_committed":false`, "")
	search(`"export":"csv"`, "still open")
	r.end(p, kgo.TryCommit)
	testwait.True(t, "the markers", func() bool { return r.unstable() == 0 })
	id := search(`"read_committed":true`, "").TopicID
	search(`"field":"a=1"`, "3 of the values are not valid JSON")

	postToConsole(t, c, "empty-topic", `{"topic":"t"}`)
	search(`"from":"start"`, "")
	search(`"next":{"0":1},"topic_id":"`+id+`"`, "Up to 1 of the records were deleted")
	if code := postToConsole(t, c, "search", `{"topic":"t","next":{"0":1},"topic_id":"another"}`).StatusCode; code != http.StatusNotFound {
		t.Errorf("a search continues in another topic of the same name: status %d", code)
	}

	events := json.NewDecoder(postToConsole(t, c, "search", `{"topic":"t","follow":true}`).Body)
	postToConsole(t, c, "alter-topic", `{"topic":"t","partitions":4}`)
	testwait.True(t, "a record in the new partition", func() bool {
		return postToConsole(t, c, "produce", `{"topic":"t","partition":3,"value":"v"}`).StatusCode == http.StatusOK
	})
	for e := new(dashboard.SearchEvent); e.Record == nil; {
		mustSucceed(t, events.Decode(e))
	}
}

func TestDashboardProducesWithSchema(t *testing.T) {
	t.Parallel()
	registry := testregistry.Start(t)
	registry.Add("t-value", "AVRO", `"long"`)
	c := Start(t, 1, func(cfg *node.Config) { cfg.SchemaRegistry.URL = registry.URL })
	c.create(t, kadm.NewClient(c.Client()), "t", 1)
	produce := func(fields string) string {
		resp := postToConsole(t, c, "produce", `{"topic":"t",`+fields+`}`)
		body, err := io.ReadAll(resp.Body)
		mustSucceed(t, err)
		return fmt.Sprintf("%d %s", resp.StatusCode, body)
	}
	for _, tc := range [][2]string{
		{`"key":"k","value":"21"`, `200 {"offset":0,"partition":0,"warnings":["The value was stored as plain text, although`},
		{`"value":"21","value_schema":{}`, `200 {"offset":1,"partition":0}`},
		{`"value":"true","value_schema":{"id":1}`, `400 {"error":"the value does not fit`},
		{`"value":"21","value_schema":{"id":1,"subject":"t-value"}`, "400"},
		{`"value":"21","value_schema":{"subject":"t-value","version":2}`, "400"},
		{`"value":"21","value_schema":{"subject":"t-value"}`, `200 {"offset":2,"partition":0}`},
		{`"key":"21","key_schema":{"id":1},"value_schema":{"id":1}`, `200 {"offset":3,"partition":0}`},
	} {
		if got := produce(tc[0]); !strings.HasPrefix(got, tc[1]) {
			t.Errorf("%s: got %s, want %s", tc[0], got, tc[1])
		}
	}
	tail, _ := whole(t, c.Member(1), "records?topic=t", func(tail dashboard.Tail) bool { return tail.Cut == "" })
	encoded := string(testregistry.Frame(1, []byte{42}))
	if r := tail.Records; len(r) != 4 || r[3].Value.Text != "21" || r[2].Value.Text != "21" || r[1].Value.Text != encoded || r[0].Key.Text != encoded || r[0].Value != nil {
		t.Errorf("stored: %+v", r)
	}

	registry.Add("t-value", "AVRO", `"boolean"`)
	testwait.True(t, "the subject's new version", func() bool {
		return strings.HasPrefix(produce(`"value":"true","value_schema":{"subject":"t-value"}`), "200")
	})
	registry.Close()
	for fields, want := range map[string]string{`"value":"21"`: "200", `"value":"21","value_schema":{"id":9}`: "503"} {
		if got := produce(fields); !strings.HasPrefix(got, want) {
			t.Errorf("%s while the registry is down: %s", fields, got)
		}
	}
}

func TestDashboardShowsNoOtherRecord(t *testing.T) {
	t.Parallel()
	c := Start(t, 1, nil)
	r := c.transacting(t, "t")
	p := r.producer()
	r.begin(p, "aborted")
	r.end(p, kgo.TryAbort)
	r.begin(p, "committed")
	r.end(p, kgo.TryCommit)
	testwait.True(t, "the markers", func() bool { return r.unstable() == 0 })
	for offset, why := range []string{"aborted transaction", "marker", "", "marker", "There is no record"} {
		found, end := searchConsole(t, c, fmt.Sprintf(`{"topic":"t","partition":0,"from":"%d","exact":true}`, offset))
		exists := why == ""
		if exists != (len(found) == 1) || exists != (end.Gone == "") || !strings.Contains(end.Gone, why) || exists && found[0].Offset != int64(offset) {
			t.Errorf("offset %d: %+v, %+v", offset, found, end)
		}
	}
}
