package cluster

import (
	"reflect"
	"testing"

	"github.com/raftsman/raftsman/internal/security/auth"
)

// Each kind of key reaches the view, leaves the published view alone, and is gone after its deletion.
func TestEveryKindOfKeyIsPutAndDeleted(t *testing.T) {
	const placement = `"replicas":[{"node":1,"id":1,"incarnation":"i"}],"epoch":1,"generation":1`
	verifiers, err := auth.NewUser("secret")
	if err != nil {
		t.Fatal(err)
	}
	user, err := Encode(verifiers)
	if err != nil {
		t.Fatal(err)
	}
	var k Keys
	examples := map[string]string{
		k.Level():               `{"level":2}`,
		k.ProducerIDs():         `{"next":2}`,
		k.ReplicaIDs():          `{"next":2}`,
		k.NodeIDs():             `{"next":2}`,
		k.Deleted("T"):          `{"topic":"t","deleted":"2026-01-01T00:00:00Z"}`,
		k.Topic("t"):            `{"topic_id":"T","partitions":1,"replication_factor":1}`,
		k.RaftGroup(ShardID(7)): `{"topic_id":"shard-7","next_slot":1,` + placement + `}`,

		k.Assignment(TopicPartition{"t", 0}): `{"topic_id":"T",` + placement + `}`,

		k.Wish(1):             `{"state":"drained"}`,
		k.Rebalance():         `{"paused":true}`,
		k.BrokerConfig(0):     `{"config":{}}`,
		GroupConfigKey("a/b"): `{"config":{}}`,
		k.Op("o"):             `{"kind":"drain","node":1}`,
		k.TieredStorage():     `{"id":"s"}`,
		keyStoreSigns:         `{"own":[{"number":1,"token":"a"}]}`,
		KeyStoreClaim:         `a`,
		k.Mirror("m"):         `{"mirror_id":"M","from":["h:1"]}`,
		k.Security():          `{"by":1}`,
		k.Enforced():          `true`,
		keySecurityRestored:   `{"backup":"b","denied":["User:a"]}`,
		k.User("a b"):         string(user),
		k.ACL("a"):            `{"permission":"allow","principal":"User:a","operation":"all","resource_type":"cluster"}`,
		"quotas/users/a":      `{"producer_byte_rate":1024}`,
		"acls":                `{"permission":"deny","principal":"User:a","operation":"all","resource_type":"cluster"}`,
		"logouts/a":           `{"principal":"User:a","expires":"2026-01-01T00:00:00Z"}`,
		k.Meta():              `{"cluster_id":"c","epoch":1}`,
		k.Frozen():            `{}`,
		k.Node(1):             `{"node":1,"incarnation":"i"}`,
		k.Election() + "/1f":  `{"node":1}`,
		k.Status(1):           `{"node":1}`,
		k.StatusPage(1, 0):    `{"node":1}`,
	}
	seen := map[keyKind]bool{}
	for key, value := range examples {
		seen[parseKey(key).kind] = true
		invalid := func(_ string, _ item, err error) { t.Errorf("%s: %v", key, err) }
		put := revise(k, &View{}, invalid)
		put.put(key, item{value: []byte(value), modRevision: 1})
		put.joinPages()
		deleted := revise(k, put.next, invalid)
		deleted.delete(key)
		if with, without := filledFields(put.next), filledFields(deleted.next); len(with) == 0 || len(without) > 0 {
			t.Errorf("%s: the view has %v with it, and %v after its deletion", key, with, without)
		}
	}
	for _, spec := range keyKinds {
		if !seen[spec.kind] {
			t.Errorf("no example of %s", spec.kind)
		}
	}
}

func filledFields(v *View) (names []string) {
	for field, value := range reflect.ValueOf(*v).Fields() {
		if field.Name != "policy" && field.Name != "versions" && field.Name != "Served" && !value.IsZero() && (value.Kind() != reflect.Map || value.Len() > 0) {
			names = append(names, field.Name)
		}
	}
	return names
}

func TestMalformedKeysAreUnknown(t *testing.T) {
	for _, key := range []string{
		"", "meta/", "levels", "security/x", "nodes/", "nodes/0", "nodes/01", "nodes/+1", "nodes/1/x", "shards/0", "leader", "leader/",
		"topics/#shard", "assignments/#shard/7", "assignments/t", "assignments/t/-1", "status-pages/1", "status-pages/0/1",
		"config/brokers/0", "config/groups/", "config/groups/a/b", "users/%61", "quotas/x", "deleted/", "ops/", "disks/1",
	} {
		if kind := parseKey(key).kind; kind != kindUnknown {
			t.Errorf("%q is taken for %s", key, kind)
		}
	}
}
