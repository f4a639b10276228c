package backup

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/testkit/testcluster"
)

func TestRestoreOfAgingRecords(t *testing.T) {
	t.Parallel()
	const day = 24 * time.Hour
	ctx := t.Context()
	c := testcluster.Start(t, 1, nil)
	client := c.Client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	adm := kadm.NewClient(client)
	place := tempPlace(t)
	_, err := adm.AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Name: "log.retention.bytes", Value: new("100000")}})
	noError(t, err)
	// The records are 20.5 to 1.5 days old, two to an object.
	for age := 20; age > 0; age-- {
		at := time.Now().Add(-time.Duration(age)*day - day/2)
		noError(t, client.ProduceSync(ctx, &kgo.Record{Topic: "t", Value: make([]byte, 30_000), Timestamp: at}).FirstErr())
	}
	m, err := Create(ctx, place, client, CreateOptions{ObjectBytes: MinObjectBytes})
	noError(t, err)

	restores := 0
	f := func(backupAge, retention time.Duration, refusal, note string) {
		t.Helper()
		restores++
		m.Created = time.Now().Add(-backupAge)
		m.Topics[0].Inherited["retention.ms"] = fmt.Sprint(retention.Milliseconds())
		var notes string
		opts := RestoreOptions{Rename: map[string]string{"t": fmt.Sprint("t", restores)}}
		opts.Note = func(s string) {
			if strings.Contains(s, "loses") {
				notes += s
			}
		}
		_, err := Restore(ctx, place, m, client, caller(c), opts)
		if refusal == "" {
			noError(t, err)
		} else {
			wantError(t, err, refusal)
		}
		if !strings.Contains(notes, note) || note == "" && notes != "" {
			t.Errorf("got the notes %q, want %q", notes, note)
		}
		topics, err := newSource(client).topics(ctx)
		noError(t, err)
		if created := topics.Has(opts.Rename["t"]); created != (refusal == "") {
			t.Errorf("restore %d: the topic was created: %v", restores, created)
		}
	}
	f(time.Hour, 7*day, "", "14 of 20 records, which had passed") // the size was over the limit before
	f(day, 7*day, "", "about 1 of 7 records")
	f(3*day, 7*day, "about 3 of 9 records to retention.ms=7d; to keep them, give --config retention.ms=-1", "")
	f(21*day, day, "about 20 of 20 records", "")
	f(21*day, 30*day, "", "")
	f(4*time.Hour, 34*time.Hour, "about 1 of 1 records", "")

	// A client creates the topic after the check.
	m.Topics[0].Inherited["retention.ms"] = "-1"
	overtaking := func(ctx context.Context, method, addr, path, contentType string, body []byte) (int, []byte, error) {
		if method == http.MethodPost && path == "/producer-ids/floor" {
			_, err := adm.CreateTopic(ctx, 1, 1, nil, "late")
			noError(t, err)
		}
		return caller(c)(ctx, method, addr, path, contentType, body)
	}
	_, err = Restore(ctx, place, m, client, overtaking, RestoreOptions{Rename: map[string]string{"t": "late"}})
	if !errors.As(err, new(*LossError)) {
		t.Errorf("got %v, want a refusal", err)
	}
}
