package testcluster

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/httpapi/dashboard"
	"github.com/raftsman/raftsman/internal/testkit/testregistry"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

// With an external registry that does not work, the console shows bytes, names the cause, and claims nothing.
func TestDashboardWithoutItsRegistry(t *testing.T) {
	t.Parallel()
	status := func(code int) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(code) }
	}
	for _, tc := range []struct {
		name     string
		fault    http.HandlerFunc
		cause    string
		recovers bool // soon enough to wait for it
	}{
		{name: "refuses the login", fault: status(http.StatusUnauthorized), cause: "refused the login", recovers: true},
		{name: "denies", fault: status(http.StatusForbidden), cause: "does not allow this user"},
		{name: "fails", fault: status(http.StatusInternalServerError), cause: "HTTP status 500"},
		{name: "disconnects", fault: func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }, cause: "is unavailable", recovers: true},
		{name: "hangs", fault: func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }, cause: "did not answer in time"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			var registry testregistry.Registry
			var fixed atomic.Bool
			id := registry.Add("t-value", "AVRO", `{"type":"record","name":"R","fields":[{"name":"id","type":"long"}]}`)
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if fixed.Load() {
					registry.Handler().ServeHTTP(w, r)
				} else {
					tc.fault(w, r)
				}
			}))
			t.Cleanup(server.Close)
			c := Start(t, 1, func(cfg *node.Config) { cfg.SchemaRegistry.URL = server.URL })
			client := c.Client()
			c.create(t, kadm.NewClient(client), "t", 1)
			mustSucceed(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: testregistry.Frame(id, []byte{42})}).FirstErr())

			checkReadingWithoutRegistry(t, c, tc.cause)
			checkProducingWithoutRegistry(t, c, tc.cause)
			fixed.Store(true)
			if tc.recovers {
				testwait.True(t, "the record to be decoded", func() bool {
					found, _ := searchConsole(t, c, `{"topic":"t","field":"id=21"}`)
					return len(found) == 1
				})
			}
		})
	}
}

// searchConsole returns the matches and the last event, whose Data is the whole export.
func searchConsole(t *testing.T, c *Cluster, body string) (found []dashboard.Record, last dashboard.SearchEvent) {
	t.Helper()
	var file string
	for events := json.NewDecoder(postToConsole(t, c, "search", body).Body); last.End == ""; {
		last = dashboard.SearchEvent{}
		mustSucceed(t, events.Decode(&last))
		file += last.Data
		if last.Record != nil {
			found = append(found, *last.Record)
		}
	}
	last.Data = file
	return found, last
}

func checkReadingWithoutRegistry(t *testing.T, c *Cluster, cause string) {
	found, end := searchConsole(t, c, `{"topic":"t","field":"id=21"}`)
	if len(found) > 0 || !end.Partial || len(end.Absent) > 0 || !strings.Contains(fmt.Sprint(end.Warnings), cause) {
		t.Errorf("a search by field: %+v, %+v", found, end)
	}
	tail, _ := whole(t, c.Member(1), "records?topic=t", func(tail dashboard.Tail) bool { return tail.Cut == "" })
	if r := tail.Records; len(r) != 1 || r[0].Value.Bytes != 6 || r[0].Value.JSON != nil || !strings.Contains(r[0].Value.Error, cause) {
		t.Errorf("the latest records: %+v", r)
	}
	if _, end := searchConsole(t, c, `{"topic":"t","export":"csv"}`); !strings.Contains(end.Data, "AAAAAAEq") || !strings.Contains(fmt.Sprint(end.Warnings), cause) {
		t.Errorf("an export: %+v", end)
	}
}

func checkProducingWithoutRegistry(t *testing.T, c *Cluster, cause string) {
	subjects, _ := whole(t, c.Member(1), "subjects?topic=t", func(map[string]struct{ Error string }) bool { return true })
	if !strings.Contains(subjects["value"].Error, cause) {
		t.Errorf("the topic's subjects: %+v", subjects)
	}
	produce := func(fields string) (int, string) {
		resp := postToConsole(t, c, "produce", `{"topic":"t",`+fields+`}`)
		body, err := io.ReadAll(resp.Body)
		mustSucceed(t, err)
		return resp.StatusCode, string(body)
	}
	if code, said := produce(`"value":"{\"id\":1}","value_schema":{"subject":"t-value"}`); code == http.StatusOK || !strings.Contains(said, cause) {
		t.Errorf("producing with a schema: %d %s", code, said)
	}
	if _, said := produce(`"value":"plain"`); !strings.Contains(said, `"offset":1,`) || !strings.Contains(said, "the check for a schema failed") {
		t.Errorf("producing plain text: %s", said)
	}
}
