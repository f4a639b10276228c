package backup

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// TestMirroredTopic backs a topic up during its first copy, and then with an open transaction of the source.
func TestMirroredTopic(t *testing.T) {
	t.Parallel()
	ctx, origin, standby, place := t.Context(), testcluster.Start(t, 1, nil), testcluster.Start(t, 1, nil), tempPlace(t)
	producer, client := origin.Client(kgo.TransactionalID("p"), kgo.TransactionTimeout(10*time.Minute), kgo.ProducerBatchCompression(kgo.NoCompression())), standby.Client()
	adm, etcd := kadm.NewClient(client), standby.Etcd.Client(t)
	must := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	_, err := kadm.NewClient(producer).CreateTopic(ctx, 1, 1, nil, "a")
	must(err)
	const committed, end = 8, 2*8 + 1
	for i := range committed + 1 {
		must(producer.BeginTransaction(), producer.ProduceSync(ctx, &kgo.Record{Topic: "a", Value: make([]byte, 900<<10)}).FirstErr())
		if i < committed {
			must(producer.EndTransaction(ctx, kgo.TryCommit))
		}
	}
	backUp := func(rate, copied int64) Manifest {
		t.Helper()
		_, err := etcd.Put(ctx, "/raftsman/test/mirrors/m", fmt.Sprintf(`{"from":[%q],"rate":%d}`, origin.Brokers()[0], rate))
		must(err)
		testwait.True(t, "the copy", func() bool {
			ends, _ := adm.ListEndOffsets(kadm.WithAuthorizedOps(ctx), "a")
			return ends["a"][0].Offset >= copied
		})
		m, err := Create(ctx, place, client, CreateOptions{})
		if err != nil || len(m.Topics) != 1 || !m.Topics[0].Mirrored || m.Atomicity.Atomic || !m.Atomicity.OnlyMirrored {
			t.Fatalf("%+v, %+v, %v", m, m.Atomicity, err)
		}
		return m
	}
	partial, whole := backUp(512<<10, 1), backUp(1<<30, end)
	t.Logf("the first backup ends at %v of %d", endsOf(partial, "a"), end)

	id, epoch, err := producer.ProducerID(ctx)
	aborted, err2 := adm.WriteTxnMarkers(ctx, kadm.TxnMarkers{ProducerID: id, ProducerEpoch: epoch, CoordinatorEpoch: -1, Topics: kadm.TopicsSet{"a": {0: {}}}})
	must(err, err2)
	if err := aborted[id].Topics["a"].Partitions[0].Err; !errors.Is(err, kerr.PolicyViolation) {
		t.Errorf("aborting the source's transaction: %v", err)
	}
	if _, err := Restore(ctx, place, whole, client, caller(standby), RestoreOptions{}); err == nil || !strings.Contains(err.Error(), "mirror m copies it") {
		t.Errorf("restoring into the mirrored topic: %v", err)
	}
	for name, m := range map[string]Manifest{"partial": partial, "whole": whole} {
		_, err := Restore(ctx, place, m, client, caller(standby), RestoreOptions{Rename: map[string]string{"a": name}})
		must(err, client.ProduceSync(ctx, &kgo.Record{Topic: name}).FirstErr())
		compare(t, name, read(t, client, name, endsOf(m, "a")), read(t, producer, "a", endsOf(m, "a")))
		if got, err := testcluster.ReadCommitted(ctx, client, 1, name, 0); err != nil || int64(len(got.Records)) != endsOf(m, "a")[0]/2+1 {
			t.Errorf("%s has %d committed records: %v", name, len(got.Records), err)
		}
	}
}
