package testcluster

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/model/config"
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
	expect.That(starts["created"][0].Offset, starts["altered"][0].Offset).Is(t, int64(0), int64(0))
	retention := func(topic string) (string, kmsg.ConfigSource) {
		described, err := admin.DescribeTopicConfigs(t.Context(), topic)
		expect.NoError(t, err)
		at := slices.IndexFunc(described[0].Configs, func(c kadm.Config) bool { return c.Key == "retention.ms" })
		return described[0].Configs[at].MaybeValue(), described[0].Configs[at].Source
	}
	expect.That(retention("created")).Is(t, "604800000", kmsg.ConfigSourceDynamicDefaultBrokerConfig)
	if err := set(t.Context(), admin, "created", "retention.ms", "60000"); err == nil {
		t.Error("a retention between the default and the former one was accepted")
	}
	expect.NoError(t, set(t.Context(), admin, "altered", config.DeletionProtection, "false"))
	expect.That(retention("altered")).Is(t, "604800000", kmsg.ConfigSourceDynamicTopicConfig)
}
