package replication

import (
	"context"
	"testing"
)

// outrun is a follower whose leader does not wait for it.
type outrun struct {
	filed
	whileStaging, whileInstalling func()
}

func (o *outrun) Stage(ctx context.Context, manifest []byte, fetch Fetch, progress func(done, total int64)) error {
	o.whileStaging()
	return o.filed.Stage(ctx, manifest, fetch, progress)
}

func (o *outrun) Staged(manifest []byte) error {
	o.whileInstalling()
	return o.filed.Staged(manifest)
}

// behindTheLog returns a leader whose log has moved past a stopped follower, and a function that
// restarts the follower and waits until it has caught up.
func behindTheLog(t *testing.T) (leader *Group, catchUp func(*outrun)) {
	h := startHosts(t, StoreWAL, 3)
	open := func(id int32, machine StateMachine) {
		g, err := h.up[id].OpenGroup(GroupConfig{Replica: uint64(id) * 10, Name: "list", Initial: []uint64{10, 20, 30}, StateMachine: machine})
		if err != nil {
			t.Fatal(err)
		}
		h.group[id] = g
	}
	for id := int32(1); id <= 3; id++ {
		machine := new(filed)
		h.lists[id] = &machine.list
		open(id, machine)
	}
	h.propose("first")
	h.wantAll([]string{"first"})
	away := h.leader()%3 + 1
	h.stop(away)
	leader = h.group[h.leader()]
	for range 2 { // a request with the first entries may be waiting for the follower
		advance(t, leader, beyondTrailing)
	}
	return leader, func(follower *outrun) {
		h.start(away)
		open(away, follower)
		eventually(t, "follower that has caught up", func() bool { return h.group[away].AppliedIndex() == leader.LastIndex() })
	}
}

// beyondTrailing entries of advance are more than a log keeps behind a snapshot.
const beyondTrailing = 10

// advance commits entries and takes a snapshot.
func advance(t *testing.T, leader *Group, entries int) {
	_, unlisted := new(list).EncodeReached(0, 0) // such entries fill the log, and not the manifest
	for range entries {
		leader.Propose(make([]byte, 32<<10), unlisted)
	}
	if err := leader.Propose([]byte("value"), nil).Error(); err != nil {
		t.Error(err)
	}
	if err := leader.Snapshot(); err != nil {
		t.Error(err)
	}
}

// A newer snapshot does not cost another round while the log reaches back to the staged one.
func TestCatchUpDespiteNewerSnapshots(t *testing.T) {
	t.Parallel()
	leader, catchUp := behindTheLog(t)
	catchUp(&outrun{whileStaging: func() { advance(t, leader, 1) }, whileInstalling: func() {}})
}

// Producers outrun the follower in every small round, or in every installation, until they are throttled.
func TestEndlessCatchUpThrottlesProducers(t *testing.T) {
	t.Parallel()
	for _, phase := range []string{"staging", "installing"} {
		t.Run(phase, func(t *testing.T) {
			leader, catchUp := behindTheLog(t)
			during := func(now string) func() {
				return func() {
					if now == phase && leader.pace.Load() == nil {
						advance(t, leader, beyondTrailing)
					}
				}
			}
			catchUp(&outrun{whileStaging: during("staging"), whileInstalling: during("installing")})
			if leader.pace.Load() == nil {
				t.Error("the follower caught up although producers were never throttled")
			}
		})
	}
}
