package copier_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/mirror/report"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// Idle partitions keep a known lag while another uses up the source's quota, in its session or not.
func TestSourceQuota(t *testing.T) {
	if testing.Short() {
		t.Skip("it outlasts the time for which a response determines the lag")
	}
	t.Parallel()
	source, target := testcluster.Start(t, 1, nil), testcluster.Start(t, 1, nil)
	client := source.Client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	admin := kadm.NewClient(client)
	_, err := admin.CreateTopics(t.Context(), 1, 1, nil, "busy", "apart", "beside")
	altered, err2 := admin.AlterClientQuotas(t.Context(), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "client-id"}}, Ops: []kadm.AlterClientQuotaOp{{Key: "consumer_byte_rate", Value: 10_000}},
	}})
	if err := errors.Join(err, err2); err != nil || altered[0].Err != nil {
		t.Fatal(err, altered)
	}
	for range 40 {
		if err := client.ProduceSync(t.Context(), &kgo.Record{Topic: "busy", Value: make([]byte, 9000)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	var idle []scene // a scene's status is that of its mirror's first topic
	for name, pattern := range map[string]string{"apart": "apart", "beside": "b*"} {
		s := scene{&broker{t: t, topic: name}, target}
		s.put(fmt.Sprintf(`{"from":[%q],"topics":[%q]}`, source.Brokers()[0], pattern))
		s.awaitLag(0)
		idle = append(idle, s)
	}
	copies := kadm.NewClient(target.Client())
	testwait.True(t, "the copy", func() bool {
		ends, _ := copies.ListEndOffsets(t.Context(), "busy")
		return ends["busy"][0].Offset >= 20
	})
	for _, s := range idle {
		if p, err := s.status(); p.State != report.Copying || p.Topic != s.topic {
			t.Errorf("%+v, %v", p, err)
		}
	}
}
