package clientutil

import (
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/testkit/testkafka"
)

func TestRetriable(t *testing.T) {
	f := func(err error, want bool) {
		t.Helper()
		if Retriable(err) != want || err != nil && Retriable(&kadm.ShardErrors{Errs: []kadm.ShardError{{Err: err}}}) != want {
			t.Errorf("%v: want %v", err, want)
		}
	}
	f(nil, false)
	f(errors.New("the broker connection has died and the request will be retried on a new connection"), true)
	f(os.ErrDeadlineExceeded, true)
	f(fmt.Errorf("describe: %w", kerr.CoordinatorNotAvailable), true)
	f(kerr.GroupAuthorizationFailed, false)
	f(kgo.ErrClientClosed, false)
	f(&tls.CertificateVerificationError{Err: errors.New("expired")}, false)
}

func TestCoordinatorIsFoundAfterALostConnection(t *testing.T) {
	for name, request := range map[string]func(*kadm.Client) error{
		"describe group":       func(adm *kadm.Client) error { _, err := DescribeGroup(t.Context(), adm, "x"); return err },
		"offsets":              func(adm *kadm.Client) error { _, err := Group{Name: "x"}.Offsets(t.Context(), adm); return err },
		"delete group":         func(adm *kadm.Client) error { return DeleteGroup(t.Context(), adm, "x") },
		"describe transaction": func(adm *kadm.Client) error { _, err := DescribeTransaction(t.Context(), adm, "x"); return err },
	} {
		var lookups atomic.Int32
		addr := testkafka.Listen(t, func() testkafka.Handler {
			return func(_ kmsg.Request, resp kmsg.Response) bool {
				switch r := resp.(type) {
				case *kmsg.FindCoordinatorResponse:
					return lookups.Add(1) > 1
				case *kmsg.DescribeGroupsResponse:
					r.Groups = []kmsg.DescribeGroupsResponseGroup{{Group: "x", State: "Empty"}}
				case *kmsg.OffsetFetchResponse:
					r.Groups = []kmsg.OffsetFetchResponseGroup{{Group: "x"}}
				case *kmsg.DeleteGroupsResponse:
					r.Groups = []kmsg.DeleteGroupsResponseGroup{{Group: "x"}}
				case *kmsg.DescribeTransactionsResponse:
					r.TransactionStates = []kmsg.DescribeTransactionsResponseTransactionState{{TransactionalID: "x", State: "Empty"}}
				}
				return true
			}
		})
		client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.RequestRetries(0))
		if err != nil {
			t.Fatal(err)
		}
		if err := request(kadm.NewClient(client)); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		client.Close()
	}
}
