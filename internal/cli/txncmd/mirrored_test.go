package txncmd

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

func TestMirroredTransaction(t *testing.T) {
	ctx, source, standby := t.Context(), testcluster.Start(t, 1, nil), testcluster.Start(t, 1, nil)
	producer := source.Client(kgo.TransactionalID("p"), kgo.TransactionTimeout(10*time.Minute))
	client := standby.Client()
	_, err := kadm.NewClient(producer).CreateTopic(ctx, 1, 1, nil, "a")
	_, err2 := standby.Etcd.Client(t).Put(ctx, "/raftsman/test/mirrors/m", fmt.Sprintf(`{"from":[%q]}`, source.Brokers()[0]))
	if err := errors.Join(err, err2, producer.BeginTransaction(), producer.ProduceSync(ctx, &kgo.Record{Topic: "a"}).FirstErr()); err != nil {
		t.Fatal(err)
	}
	var open []clientutil.OpenTransaction
	testwait.True(t, "the copied transaction", func() bool {
		open, _ = openIn(kadm.WithAuthorizedOps(ctx), client, "a")
		return len(open) == 1
	})
	var table strings.Builder
	if openTable(&table, open); !strings.Contains(table.String(), "(mirrored)") {
		t.Errorf("listed %s", &table)
	}
	if _, err := abortOrphan(ctx, client, "a", open[0].Producer); err == nil || !strings.Contains(err.Error(), "abort it at the source") {
		t.Errorf("abort: %v", err)
	}
}
