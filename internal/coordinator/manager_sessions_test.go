package coordinator

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/coordinator/group"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/fixture"
	"github.com/raftsman/raftsman/internal/testkit/replicatest"
	"github.com/raftsman/raftsman/internal/testkit/roundtrip"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/replication"
)

// What one coordinator tells reaches the next, less the time that has passed, in
// messages of bounded size that have whole groups.
func TestSessionsMessages(t *testing.T) {
	var known []group.Sessions
	for i := range 5 {
		s := group.Sessions{Group: fmt.Sprint("g", i), Generation: int32(i)}
		for j := range []int{1, maxSessions - 1, 1, 3 * maxSessions, 2}[i] {
			s.Members = append(s.Members, group.Session{Member: fmt.Sprint("m", j), Left: time.Duration(j) * time.Second})
		}
		known = append(known, s)
	}
	msgs := sessionsMessages(peers.PartitionID{TopicID: "T", Index: 7}, 3, known, 1500*time.Millisecond)
	if len(msgs) != 4 { // the first two together, and the last ones each alone
		t.Errorf("%d messages", len(msgs))
	}
	have := map[string]map[string]time.Duration{}
	for _, m := range msgs {
		if m.TopicID != "T" || m.Index != 7 || m.Term != 3 {
			t.Errorf("%+v", m)
		}
		for _, s := range m.sessions() {
			have[s.Group] = map[string]time.Duration{}
			if s.Group != fmt.Sprint("g", s.Generation) {
				t.Errorf("%s is in generation %d", s.Group, s.Generation)
			}
			for _, x := range s.Members {
				have[s.Group][x.Member] = x.Left
			}
		}
	}
	for _, s := range known {
		if len(have[s.Group]) != len(s.Members) {
			t.Errorf("%s has %d members, not %d", s.Group, len(have[s.Group]), len(s.Members))
		}
		for _, x := range s.Members {
			if left := have[s.Group][x.Member]; left != max(x.Left-1500*time.Millisecond, 0) {
				t.Fatalf("%s of %s has %v left of %v", x.Member, s.Group, left, x.Left)
			}
		}
	}
	if none := sessionsMessages(peers.PartitionID{TopicID: "T", Index: 7}, 3, nil, 0); none != nil {
		t.Errorf("%d messages about nothing", len(none))
	}
}

// A live member is known to the next coordinator, whatever bytes are in its client id.
func TestSessionsOfOddClients(t *testing.T) {
	for _, client := range []string{"caf\xe9", strings.Repeat("x", 254) + "é"} {
		m := group.New(group.Config{InitialRebalanceDelay: -1, NewMemberID: func(client string) string { return client + "-1" }})
		m.Loaded(time.Unix(1, 0))
		join := kmsg.NewPtrJoinGroupRequest()
		join.Group, join.ProtocolType, join.SessionTimeoutMillis = "g", "consumer", 10_000
		join.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range"}}
		m.Handle(time.Unix(1, 0), nil, group.Client{ID: client}, join)
		known := m.Sessions(time.Unix(1, 0))
		told, err := roundtrip.ThroughJSON(&sessionsMessages(peers.PartitionID{TopicID: "T", Index: 7}, 3, known, 0)[0])
		if err != nil {
			t.Fatal(err)
		}
		if have, want := told.sessions()[0].Members[0].Member, known[0].Members[0].Member; have != want {
			t.Errorf("%q is told as %q", want, have)
		}
	}
}

// Whatever a message says, no session is below nothing or above what a member asked
// for.
func FuzzSessionsMessage(f *testing.F) {
	f.Add([]byte(`{"topic_id":"T","partition":1,"term":2,"groups":[{"group":"g","left_ms":{"m":-9223372036854775808,"n":9223372036854775807}}]}`))
	f.Add([]byte(`{"groups":[{},{"group":"g"}]}`))
	f.Fuzz(func(t *testing.T, msg []byte) {
		var m sessionsMessage
		if json.Unmarshal(msg, &m) != nil {
			return
		}
		all := m.sessions()
		for _, s := range all {
			for _, x := range s.Members {
				if x.Left < 0 {
					t.Fatalf("%s has %v left", x.Member, x.Left)
				}
			}
		}
		machine := group.New(group.Config{NewMemberID: func(string) string { return "m" }})
		machine.Loaded(time.Unix(1, 0))
		machine.Inherit(time.Unix(2, 0), all)
	})
}

// A coordinator whose term is over hands its sessions to the next leader, here the same node.
func TestManagerHandsOffSessions(t *testing.T) {
	t.Parallel()
	quiet := slog.New(slog.DiscardHandler)
	host, err := replication.Open(replication.Config{
		Dir: "/data", FS: vfs.NewMem(), ClusterID: "c", NodeID: 1, Incarnation: "i", Store: replication.StoreWAL, WALFileSize: 1 << 20,
		Resolver: fixture.SingleNode{}, Listener: fixture.IdleListener(), Logger: quiet,
	})
	if err != nil {
		t.Fatal(err)
	}
	defer host.Close()
	replicas, p := replicatest.LeadingManager(t)
	store, put := fixture.OwnStore(t)
	put(store.Keys().Topic(OffsetsTopic), cluster.Topic{ID: "T", Partitions: 1, ReplicationFactor: 1})
	testwait.True(t, "the offsets topic", func() bool { return store.View().Topics.Get(OffsetsTopic).ID == "T" })
	g, err := NewManager(ManagerOptions{
		Self: 1, Registerer: prometheus.NewRegistry(), Store: store, Host: host, Replicas: replicas, Changes: new(peers.Notifier), Logger: quiet, Now: time.Now,
		Leaders: peers.NewLeaders(1, fixture.SingleNode{}.Peers, nil, func([]peers.PartitionID) {}, quiet),
	})
	if err != nil {
		t.Fatal(err)
	}
	defer g.Leaders.Close()
	t.Cleanup(g.Close)
	g.config = options(nil).Groups
	g.shareTopics(nil, store.View())
	g.follow(t.Context(), store.View())
	serves(t, g.Of(0))
	member, err := synced(t, g.Of(0), "g", "", 1)
	if err != nil {
		t.Fatal(err)
	}

	g.Leaders.Set(peers.PartitionID{TopicID: "T"}, 71, p.Group().Status().Term+1, true)
	g.running.Of(0).Stop()
	g.running.Wait()
	if got := g.handoffs[0]; len(got) != 1 || got[0].Groups[0].LeftMS[member] <= 0 {
		t.Errorf("the next coordinator gets %+v, want the session of %s", got, member)
	}
}
