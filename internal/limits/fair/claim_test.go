package fair

import "testing"

func (r *rig) claim(id Identity, n int64, want bool) *user {
	r.t.Helper()
	u := r.user(id)
	if u.Claim(n) != want {
		r.t.Fatalf("%v got %d: %v, want %v", id, n, !want, want)
	}
	return u
}

func TestClaimTakesFromTheLargestOwner(t *testing.T) {
	for name, neighbour := range neighbours {
		t.Run(name, func(t *testing.T) {
			inBubble(t, Resource{Unit: Bytes, NoReserve: true}, func(r *rig) {
				small := r.claim(at("small", 500), 100, true)
				for i := range 150 {
					r.claim(neighbour(i), 10, true)
				}
				r.claim(neighbour(0), 10, false)
				r.claim(at("tenant", 501), 95, true)
				if stats := r.Stats(); stats.Evictions != 10 || stats.Used != testSize-5 || is(small.asked) {
					t.Errorf("%+v; the small owner has %d", stats, small.Held())
				}
			})
		})
	}
}

func TestClaimThatFailsTakesNothing(t *testing.T) {
	inBubble(t, Resource{Unit: Bytes, NoReserve: true}, func(r *rig) {
		r.claim(at("tenant", 2), testSize+1, false)
		first := r.claim(at("hog", 1), 800, true)
		second := r.claim(at("hog", 1), 800, true)
		r.claim(at("tenant", 2), 900, false) // after one has made way, the other's owner is the smaller
		if stats := r.Stats(); stats.Evictions != 0 || stats.Used != testSize || is(first.asked) || is(second.asked) {
			t.Errorf("%+v", stats)
		}
	})
}

func TestClaimInAShrunkPool(t *testing.T) {
	inBubble(t, Resource{Unit: Places, NoReserve: true}, func(r *rig) {
		for range 10 {
			r.claim(at("hog", 1), 1, true)
		}
		r.SetSize(4)
		r.claim(at("hog", 1), 1, false)
		r.claim(at("tenant", 2), 1, true)
		if stats := r.Stats(); stats.Evictions != 1 || stats.Used != 10 {
			t.Errorf("%+v", stats)
		}
	})
}
