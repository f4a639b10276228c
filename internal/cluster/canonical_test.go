package cluster

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/raftsman/raftsman/internal/model/featurelevel"
)

func TestOnlyValuesPutAfterTheUpgradeAreConverted(t *testing.T) {
	for level, want := range map[Level]bool{
		{Level: featurelevel.Merges - 1, ModRevision: 4}: false,
		{Level: featurelevel.Merges, ModRevision: 6}:     false,
		{Level: featurelevel.Merges, ModRevision: 4}:     true,
	} {
		d := reload(Keys{}, &View{Topics: TopicMapOf(map[string]Topic{"t": knownTopic, "u": knownTopic})}, func(string, item, error) {})
		d.loadLevel(map[string]item{"level": {value: fmt.Appendf(nil, `{"level":%d}`, level.Level), modRevision: level.ModRevision}})
		for key, value := range map[string]string{
			"config/brokers/default": `{"config":{"log.retention.ms":"1s"}}`,
			"ops/a":                  `{"kind":"decommission","node":"1"}`,
			"topics/t":               `{"partitions":"50"}`,
			"topics/u":               `{"config":{"cleanup.policy":["delete"]}}`,
		} {
			if d.put(key, item{value: []byte(value), modRevision: 5}); awaitsController(d.next.Broken[key]) != want {
				t.Errorf("%+v: %s: %q", level, key, d.next.Broken[key])
			}
		}
		if got := d.next.Configs[0].Config["log.retention.ms"]; (got == "1000") != want {
			t.Errorf("%+v: the retention is %s", level, got)
		}
	}
}

func TestPartialPutKeepsValueOfSameBatch(t *testing.T) {
	d := revise(Keys{}, &View{Topics: TopicMapOf(map[string]Topic{"t": knownTopic})}, nil)
	d.put("topics/t", item{value: []byte(`{"topic_id":"id","partitions":4,"replication_factor":3}`)})
	d.put("topics/t", item{value: []byte(`{"partitions":5}`)})
	if got := d.next.Topics.Get("t").Partitions; got != 4 {
		t.Errorf("%d partitions, want 4", got)
	}
}

// A second conversion must change nothing, or the controller would rewrite a key for ever.
func FuzzCanonical(f *testing.F) {
	f.Add([]byte(`{"node":"2","replicas":[1.0,"x"],"paused":"no","producer_byte_rate":"1k","config":{"log.retention.ms":"7d"}}`))
	f.Fuzz(func(t *testing.T, value []byte) {
		for _, spec := range keyKinds {
			if once := canonical(spec.kind, value); !bytes.Equal(canonical(spec.kind, once), once) {
				t.Fatalf("%s: %s is converted again", spec.kind, once)
			}
		}
	})
}
