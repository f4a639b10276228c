package budget

import (
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftsman/raftsman/internal/limits/fair"
)

const (
	testSize  = 1 << 20
	testThing = 100
)

func client(id string, host int) Known {
	return Known{ClientID: id, Host: netip.AddrFrom4([4]byte{10, byte(host >> 16), byte(host >> 8), byte(host)})}
}

func shared(log *slog.Logger) (*Budget, *fair.Table) {
	b := New("groups", "--flag", testSize, log, nil)
	table := fair.NewTable()
	b.ShareBy(table, fair.Groups)
	return b, table
}

// hoard asks for twice the budget, and returns how much it got.
func hoard(b *Budget, by func(run int) Known, p Priority) int64 {
	before := b.Used()
	for run := range 2 * testSize / testThing {
		if b.AdmitFor(by(run), testThing, p) == nil {
			b.Add(testThing)
		}
	}
	return b.Used() - before
}

func wantRoom(t *testing.T, b *Budget, c Known) {
	t.Helper()
	for _, p := range []Priority{Creation, Routine, Growth} {
		if err := b.AdmitFor(c, 4<<10, p); err != nil {
			t.Fatalf("%s, at priority %d: %v", c.Identity(), p, err)
		}
	}
}

func TestHoarderLeavesTheReserve(t *testing.T) {
	for largest, hoarder := range map[string]func(run int) Known{
		`client id "job" at 10.0.0.7`: func(int) Known { return client("job", 7) },
		`client id "job"`:             func(run int) Known { return client("job", 100+run%200) },
		"address 10.0.0.7":            func(run int) Known { return client(fmt.Sprint("job", run), 7) },
		`user "User:job"`:             func(run int) Known { return Known{User: "User:job", Host: client("", run).Host} },
	} {
		t.Run(largest, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				log := slog.New(slog.DiscardHandler)
				b, table := shared(log)
				if got := hoard(b, hoarder, Creation); got < testSize-testThing || got > testSize {
					t.Fatalf("the hoarder got %d bytes, want the whole budget", got)
				}
				if owner, _ := table.Pools()[0].Largest(); owner.String() != largest {
					t.Errorf("the largest owner is %s", owner)
				}
				hoard(b, hoarder, Growth)
				wantRoom(t, b, client("billing", 1))

				restarted, _ := shared(log)
				restarted.Load(b.Used())
				if got := hoard(restarted, hoarder, Creation); got > testSize*3/64 {
					t.Errorf("after a restart, the hoarder got %d bytes", got)
				}
				for day := range 400 {
					time.Sleep(24 * time.Hour)
					if restarted.AdmitFor(hoarder(day), testThing, Creation) == nil {
						restarted.Add(testThing)
					}
				}
				if got := restarted.Used() - b.Used(); got > testSize*4/64 {
					t.Errorf("in 400 days, the hoarder got %d bytes", got)
				}
				wantRoom(t, restarted, client("billing", 1))
			})
		})
	}
}

func TestOneHoarderSparesItsAddressAndClientID(t *testing.T) {
	b, _ := shared(slog.New(slog.DiscardHandler))
	hoard(b, func(int) Known { return client("rdkafka", 7) }, Creation)
	wantRoom(t, b, client("rdkafka", 1))
	wantRoom(t, b, client("billing", 7))
}

func TestSmallOwnerKeepsItsAllowance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, _ := shared(slog.New(slog.DiscardHandler))
		b.Add(testSize)
		for range 100 {
			if err := b.AdmitFor(client("billing", 1), 4<<10, Creation); err != nil {
				t.Fatal(err)
			}
			time.Sleep(fair.Groups.HalfLife)
		}
	})
}

func TestFloodOfStrangersIsBounded(t *testing.T) {
	b, _ := shared(slog.New(slog.DiscardHandler))
	stranger := func(run int) Known { return client(fmt.Sprint(run), run) }
	hoard(b, stranger, Creation)
	if err := b.Admit(testThing, Routine); err != nil {
		t.Errorf("routine work: %v", err)
	}
	if err := b.AdmitFor(client("billing", 1<<20), testThing, Growth); err != nil {
		t.Errorf("a small owner's growth: %v", err)
	}
	for range 5 {
		b.Load(1) // a coordinator has moved here
		hoard(b, stranger, Creation)
	}
	if b.Used() > testSize*3/2+5 {
		t.Errorf("%d bytes are used", b.Used())
	}
}

func TestDeletionEndsAnOwnersSize(t *testing.T) {
	b, table := shared(slog.New(slog.DiscardHandler))
	job := client("job", 7)
	member := table.Join(job.Identity(), nil)
	got := hoard(b, func(int) Known { return job }, Creation)
	if held := member.Held(table.Pools()[0]); held != got {
		t.Errorf("the client holds %d bytes, want %d", held, got)
	}
	b.Add(-got)
	hoard(b, func(int) Known { return client("other", 8) }, Creation)
	wantRoom(t, b, job)
}

type operator struct{ Known }

func (operator) SeesOwners() bool { return true }

func TestRefusalNamesTheLargestOwner(t *testing.T) {
	var log strings.Builder
	b, _ := shared(slog.New(slog.NewTextHandler(&log, nil)))
	hoard(b, func(int) Known { return client("job", 7) }, Creation)
	names := func(c Creator) bool { return strings.Contains(b.AdmitFor(c, testSize, Creation).Error(), "10.0.0.7") }
	if names(client("billing", 1)) || !names(operator{client("billing", 1)}) {
		t.Error("the refusal must name the largest owner to the operator alone")
	}
	if !strings.Contains(log.String(), "10.0.0.7") {
		t.Errorf("the log does not name it: %s", &log)
	}
}
