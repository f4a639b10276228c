package cluster

import (
	"strings"
	"testing"
)

var knownTopic = Topic{ID: "id", Partitions: 3, ReplicationFactor: 3, Placed: 3, Config: map[string]string{"retention.ms": "1", "cleanup.policy": "compact"}}

func TestCompleteTopic(t *testing.T) {
	f := func(last Topic, value, want string) {
		t.Helper()
		topic, _, err := completeTopic("t", []byte(value), last, new(View).topicDefaults())
		got, _ := Encode(topic)
		if err != nil {
			got = []byte(err.Error())
		}
		if !strings.Contains(string(got), want) {
			t.Errorf("%s: got %s, want %s", value, got, want)
		}
	}
	f(Topic{}, `{"partitions":3,"replication_factor":2}`, `{"topic_id":"","partitions":3,"replication_factor":2}`)
	f(Topic{}, `{"partitions":3}`, "a new topic needs")
	f(Topic{}, `{"partitions":0,"replication_factor":2}`, "0 partitions")
	f(Topic{}, `{"delete":true}`, "no such topic")
	f(knownTopic, `{"partitions":4,"config":{"retention.ms":"1s","cleanup.policy":null,"segment.ms":60000}}`,
		`{"topic_id":"id","partitions":4,"replication_factor":3,"config":{"retention.ms":"1000","segment.ms":"60000"},"placed":3}`)
	f(knownTopic, `{"partitions":5,"comment":"more load"}`, `"partitions":5`)
	f(knownTopic, `{"delete":true,"dry_run":true}`, `unknown field "dry_run"`)
	protected := Topic{ID: "id", Partitions: 1, ReplicationFactor: 1, Config: map[string]string{"deletion.protection.enable": "true"}}
	f(protected, `{"delete":true}`, "is protected")
	f(protected, `{"delete":true,"config":{"deletion.protection.enable":false}}`, "is protected")
	f(knownTopic, `{"delete":true,"config":{"deletion.protection.enable":true}}`, "is protected") // as an overwritten put leaves it
	f(protected, `{"config":{"retention.ms":"1d"}}`, "retention.ms goes from 7d to 1d, but it is protected")
	f(protected, `{"config":{"retention.ms":"1d","deletion.protection.enable":false}}`, "but it is protected")
	f(Topic{ID: "id", Partitions: 1, ReplicationFactor: 1}, `{"config":{"retention.ms":1,"deletion.protection.enable":true}}`, "but it is protected")
	f(Topic{}, `{"partitions":1,"replication_factor":1,"config":{"retention.ms":1,"deletion.protection.enable":true}}`, `"retention.ms":"1"`)
	f(protected, `{"config":{"retention.ms":"30d"}}`, `"retention.ms":"2592000000"`)
	f(protected, `{}`, `"deletion.protection.enable":"true"`)
	f(knownTopic, `{"retention_ms":-1}`, `belong in "config"`)
	f(knownTopic, `{"partitons":5}`, "did you mean")
	f(knownTopic, `{"partitions":2}`, "can't shrink")
	f(knownTopic, `{"replication_factor":1}`, "an operation")
	f(knownTopic, `{"topic_id":"other"}`, "leave topic_id out")
	f(knownTopic, `{"config":{"cleanup.policy":"never"}}`, "cleanup.policy")
}

func FuzzCompleteTopic(f *testing.F) {
	f.Add([]byte(`{"partitions":4,"placed":0,"config":{"retention.ms":"7d"},"replicas":{"0":[1]}}`))
	f.Fuzz(func(t *testing.T, value []byte) {
		got, _, err := completeTopic("t", value, knownTopic, new(View).topicDefaults())
		if err == nil && (got.ID != knownTopic.ID || got.Placed != knownTopic.Placed || got.Partitions < knownTopic.Partitions || got.check() != nil) {
			t.Fatalf("%s makes %+v", value, got)
		}
	})
}
