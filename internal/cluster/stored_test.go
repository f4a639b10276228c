package cluster

import (
	"fmt"
	"testing"

	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/testkit/roundtrip"
)

// TestEveryFieldIsStoredInEtcd names the fields that come from a key and its revisions, and not from its value.
func TestEveryFieldIsStoredInEtcd(t *testing.T) {
	roundtrip.JSON[Assignment](t, "Placement: ModRevision")
	roundtrip.JSON[BrokerConfig](t, "BrokerConfig: ModRevision")
	roundtrip.JSON[Candidate](t, "Candidate: Key Lease CreateRevision")
	roundtrip.JSON[Counter](t, "Counter: ModRevision")
	roundtrip.JSON[DiskMarks](t)
	roundtrip.JSON[Freeze](t)
	roundtrip.JSON[GroupConfig](t, "GroupConfig: ModRevision")
	roundtrip.JSON[Level](t, "Level: ModRevision")
	roundtrip.JSON[Meta](t, "Meta: CreateRevision ModRevision")
	roundtrip.JSON[Mirror](t, "Mirror: ModRevision")
	roundtrip.JSON[Node](t, "Node: Lease ModRevision")
	roundtrip.JSON[NodeStatus](t)
	roundtrip.JSON[NodeWish](t, "NodeWish: ModRevision")
	roundtrip.JSON[Op](t, "Op: Flaw CreateRevision ModRevision")
	roundtrip.JSON[RaftGroup](t, "RaftGroup: ID", "Placement: ModRevision")
	roundtrip.JSON[Rebalance](t, "Rebalance: ModRevision")
	roundtrip.JSON[Security](t)
	roundtrip.JSON[SecurityRestored](t)
	roundtrip.JSON[StoreSigns](t, "StoreSigns: ModRevision")
	roundtrip.JSON[TieredStorage](t, "TieredStorage: ModRevision")
	roundtrip.JSON[Tombstone](t, "Tombstone: ModRevision")
	roundtrip.JSON[Topic](t, "Topic: CreateRevision ModRevision")
	roundtrip.JSON[auth.Limits](t)
	roundtrip.JSON[auth.Logout](t)
	roundtrip.JSON[auth.User](t)
	roundtrip.Check(t, func(a *auth.ACL) (auth.ACL, error) {
		a.Permission, a.Operation, a.Type, a.Pattern = auth.Deny, auth.Write, auth.UserType, auth.Literal
		return roundtrip.ThroughJSON(a)
	})
}

func TestEveryFieldOfAPagedStatusIsStored(t *testing.T) {
	roundtrip.Check(t, func(s *NodeStatus) (NodeStatus, error) {
		s.Node = 1
		var p pager
		p.update(*s, AssignmentMap{})
		d := revise(Keys{}, new(View), func(rel string, _ item, err error) { t.Fatal(rel, err) })
		for i := range int32(len(p.pages)) {
			value, err := p.encode(s.Node, i)
			if err != nil {
				return NodeStatus{}, err
			} else if value != nil {
				d.put(fmt.Sprint("status-pages/1/", i), item{value: value})
			}
		}
		d.joinPages()
		return d.next.Status[1], nil
	}, "NodeStatus: Paged")
}

func TestEveryFieldOfTheSavedViewIsStored(t *testing.T) {
	f := func(value string, notStored ...string) {
		t.Helper()
		roundtrip.Check(t, func(p *picture) (picture, error) {
			roundtrip.Each(p, func(it *item) {
				if it.value = []byte(value); it.good != nil {
					it.good = []byte(`{"next":1}`)
				}
			})
			keys := Keys{base: p.base}
			data, err := encodePicture(keys, *p)
			if err != nil {
				return picture{}, err
			}
			return decodePicture(keys, data)
		}, append(notStored, "memory: meta clusterID counters items", "item: bad")...) // loading derives them
	}
	f(`{"next":2}`)
	f("no JSON")
	// The assignments in shards have their own encoder.
	assignment, err := Encode(Assignment{TopicID: "id", Placement: Placement{Replicas: []Replica{{Node: 1, ID: 1, Incarnation: "i"}}, Epoch: 1, Generation: 1}, Shard: 1, Slot: 2})
	if _, ok := decodeInShard(assignment); err != nil || !ok {
		t.Fatalf("%s is not in the controller's form: %v", assignment, err)
	}
	f(string(assignment))
	f(string(assignment), "item: lease good gone")
}
