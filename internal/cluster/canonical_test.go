package cluster

import (
	"bytes"
	"testing"

	"github.com/raftsman/raftsman/internal/featurelevel"
)

func TestUnitsWaitForTheControllerWhileOlderNodesMayRun(t *testing.T) {
	for level, want := range map[int]string{featurelevel.Merges - 1: "1s", featurelevel.Merges: "1000"} {
		d := revise(Keys{}, &View{Level: Level{Level: level}}, nil)
		d.put("config/brokers/default", item{value: []byte(`{"config":{"log.retention.ms":"1s"}}`)})
		if got := d.next.Configs[0].Config["log.retention.ms"]; got != want {
			t.Errorf("level %d: got %s, want %s", level, got, want)
		}
	}
}

func TestPartialPutKeepsValueOfSameBatch(t *testing.T) {
	d := revise(Keys{}, &View{Topics: map[string]Topic{"t": knownTopic}}, nil)
	d.put("topics/t", item{value: []byte(`{"topic_id":"id","partitions":4,"replication_factor":3}`)})
	d.put("topics/t", item{value: []byte(`{"partitions":5}`)})
	if got := d.next.Topics["t"].Partitions; got != 4 {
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
