package testcluster

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/kafka/config"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

func TestDefaultInEtcdSparesProtectedTopics(t *testing.T) {
	t.Parallel()
	c := Start(t, 1, nil)
	m := c.metadata(t)
	client := c.Client()
	admin := kadm.NewClient(client)
	_, err := admin.CreateTopic(t.Context(), 1, 1, map[string]*string{config.DeletionProtection: new("true")}, "created")
	expect.NoError(t, err)
	_, err = admin.CreateTopics(t.Context(), 1, 1, nil, "altered", "plain")
	expect.NoError(t, err)
	for _, topic := range []string{"created", "altered", "plain"} {
		fill(t, client, topic, 0, 1)
	}
	expect.NoError(t, set(t.Context(), admin, "altered", config.DeletionProtection, "true"))

	c.Stop(1) // so that no node sees the change happen
	_, err = c.Etcd.Client(t).Put(t.Context(), m.store.Keys().BrokerConfig(0), `{"config":{"log.retention.ms":"1"}}`)
	expect.NoError(t, err)
	c.Restart(1)

	var starts kadm.ListedOffsets
	testwait.True(t, "the retention of the topic without protection", func() bool {
		starts, err = admin.ListStartOffsets(t.Context(), "created", "altered", "plain")
		return err == nil && starts.Error() == nil && starts["plain"][0].Offset == 1
	})
	for _, topic := range []string{"created", "altered"} {
		expect.That(starts[topic][0].Offset).Is(t, int64(0))
		m.await("its own retention", func(v *cluster.View) bool { return v.Topics.Get(topic).Config["retention.ms"] == "604800000" })
	}
}
