package tiering

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/replica/partition/remote"
)

// verification runs a Verifier on a rig.
type verification struct {
	*rig
	*Verifier
	checked, bytes atomic.Int64
}

// withVerification gives a test a partition with at least five remote segments.
func withVerification(t *testing.T, test func(*testing.T, *verification, []remote.Segment)) {
	simulate(t, func(t *testing.T) {
		r := newRig(t, 4<<10, 8<<20)
		r.produce(40, 900)
		test(t, newVerification(r), r.segments())
	})
}

func newVerification(r *rig) *verification {
	r.settle()
	return verificationOf(r)
}

func verificationOf(r *rig) *verification {
	v := &verification{rig: r}
	v.Verifier = r.service.NewVerifier(VerifyOptions{
		State: func(_ context.Context, topicID string, _ int32) (remote.History, error) {
			switch topicID {
			case "t":
				return r.p.Tier().History(), nil
			case "deleted":
				return remote.History{}, ErrDeleted
			}
			return remote.History{}, nil
		},
		Progress: func(_ context.Context, objects, bytes int64) error {
			v.checked.Add(objects)
			v.bytes.Add(bytes)
			return nil
		},
	})
	return v
}

func lossText(object string, missing bool, first, next int64) string {
	return fmt.Sprintf("%s missing=%v [%d,%d)", object, missing, first, next)
}

func (v *verification) losses() (all []string, err error) {
	err = v.Check(v.t.Context(), "t", 0, func(l Loss) error {
		all = append(all, lossText(l.Object[len(rigPrefix):], l.Missing, l.First, l.Next))
		return nil
	})
	return all, err
}

func (v *verification) wantLosses(want ...string) {
	v.t.Helper()
	if got, err := v.losses(); err != nil || !slices.Equal(got, want) {
		v.t.Errorf("got %q and %v, want %q", got, err, want)
	}
}

func (v *verification) wantUnnamed(want ...string) {
	v.t.Helper()
	var got []string
	err := v.Unnamed(v.t.Context(), "", func(object string, _ int64) error { got = append(got, object); return nil })
	if err != nil || !slices.Equal(got, want) {
		v.t.Errorf("unnamed: %q and %v, want %q", got, err, want)
	}
}

// spoil changes an object, or deletes it if change is nil.
func (v *verification) spoil(object string, change func([]byte) []byte) {
	ctx, store := v.t.Context(), v.store.Store
	b, err := store.Get(ctx, rigPrefix+object, 1<<30)
	v.must(errors.Join(err, store.Delete(ctx, rigPrefix+object)))
	if change != nil {
		v.must(store.Put(ctx, rigPrefix+object, change(b)))
	}
}

func flipMiddle(b []byte) []byte { b[len(b)/2] ^= 1; return b }

func TestVerifyFindsLosses(t *testing.T) {
	withVerification(t, func(t *testing.T, v *verification, s []remote.Segment) {
		v.wantLosses()
		if v.checked.Load() != int64(2*len(s)) || v.bytes.Load() < v.state().Bytes() {
			t.Errorf("%d objects and %d bytes of %d segments were checked", v.checked.Load(), v.bytes.Load(), len(s))
		}
		var want []string
		spoil := func(seg remote.Segment, object string, change func([]byte) []byte) {
			v.spoil(object, change)
			want = append(want, lossText(object, change == nil, seg.Base, seg.Next))
		}
		spoil(s[0], s[0].Log(), flipMiddle)
		spoil(s[1], s[1].Index(), nil)
		spoil(s[1], s[1].Log(), nil)
		spoil(s[2], s[2].Log(), func(b []byte) []byte { return b[1:] })
		spoil(s[3], s[3].Log(), func(b []byte) []byte { return append(b, 0) })
		spoil(s[len(s)-1], s[len(s)-1].Index(), flipMiddle)
		v.wantLosses(want...)
		v.SkipData = true
		v.wantLosses(want[1:]...)
		v.wantUnnamed()
	})
}

func TestVerifyCoversEveryRun(t *testing.T) {
	simulate(t, func(t *testing.T) {
		r := newRig(t, 1<<10, 8<<20)
		for len(r.state().Runs) < 2 {
			r.produce(100, 900)
			r.settle()
		}
		v, s := newVerification(r), r.segments()
		first, second := s[remote.RunLength-1], s[remote.RunLength]
		v.spoil(first.Index(), nil)
		v.spoil(second.Log(), flipMiddle)
		v.wantLosses(lossText(first.Index(), true, first.Base, first.Next), lossText(second.Log(), false, second.Base, second.Next))
		v.wantUnnamed()
	})
}

func TestVerifyNamesTheCorruptChunk(t *testing.T) {
	simulate(t, func(t *testing.T) {
		r := newRig(t, 10<<20, 8<<20)
		r.produce(12, 1_000_000) // four batches of two records fill a chunk
		v := newVerification(r)
		object := r.segments()[0].Log()
		v.spoil(object, flipMiddle)
		v.wantLosses(lossText(object, false, 8, 16))
	})
}

func TestVerifyWithoutTheListOfARun(t *testing.T) {
	withVerification(t, func(_ *testing.T, v *verification, s []remote.Segment) {
		previous, newest := s[len(s)-2], s[len(s)-1]
		v.spoil(previous.Index(), nil)
		v.spoil(newest.Index(), nil)
		v.wantLosses(lossText(previous.Index(), true, previous.Base, previous.Next), lossText(newest.Index(), true, newest.Base, newest.Next))
		v.wantUnnamed()
	})
}

// The state changes, and its objects go, just after the verifier has fetched it.
func TestVerifyDuringDeletion(t *testing.T) {
	for name, change := range map[string]func(*partition.Settings){
		"some expire": func(s *partition.Settings) { s.RetentionBytes = 16 << 10 },
		"all expire":  func(s *partition.Settings) { s.RetentionBytes = 1 },
		"disabled":    func(s *partition.Settings) { s.Remote = partition.RemoteSettings{Discard: true} },
	} {
		t.Run(name, func(t *testing.T) {
			withVerification(t, func(_ *testing.T, v *verification, _ []remote.Segment) {
				overtake := sync.OnceFunc(func() {
					before := v.state().Bytes()
					v.configure(change)
					v.await("deletions", func() bool { return v.state().Bytes() < before })
				})
				v.State = func(context.Context, string, int32) (remote.History, error) {
					defer overtake()
					return v.p.Tier().History(), nil
				}
				v.wantLosses()
			})
		})
	}
}

func TestVerifyBlamesNoObjectForTheStore(t *testing.T) {
	withVerification(t, func(t *testing.T, v *verification, s []remote.Segment) {
		var requests atomic.Int64
		for name, h := range map[string]hook{
			"down":    func(context.Context, string, string, func() error) error { return errors.New("down") },
			"hanging": func(ctx context.Context, _, _ string, _ func() error) error { <-ctx.Done(); return ctx.Err() },
			"unmounted meanwhile": func(context.Context, string, string, func() error) error {
				if requests.Add(1) == 1 {
					return nil
				}
				return fs.ErrNotExist
			},
			"one object is denied": func(_ context.Context, _, name string, do func() error) error {
				if name == rigPrefix+s[2].Log() {
					return fs.ErrPermission
				}
				return do()
			},
		} {
			v.store.set("a", h)
			if got, err := v.losses(); err == nil || got != nil {
				t.Errorf("%s: %q, %v", name, got, err)
			}
			time.Sleep(2 * verifyOutage)
		}
		var seen sync.Map
		v.store.set("a", func(_ context.Context, _, name string, do func() error) error {
			if _, again := seen.LoadOrStore(name, true); !again {
				return remote.ErrCorrupt // in transit
			}
			return do()
		})
		v.wantLosses()
	})
}

func TestVerifyListsUnnamedObjects(t *testing.T) {
	withVerification(t, func(t *testing.T, v *verification, s []remote.Segment) {
		late, pending, abandoned := remote.Name{Base: s[1].Base, ID: 1}, remote.Name{Base: 900, ID: 2}, remote.Name{Base: 900, ID: 3}
		want := []string{rigPrefix + late.Log(), rigPrefix + "notes.txt", "c/unknown/0/" + late.Index()}
		forgotten := rigPrefix + remote.Name{Base: 900, ID: 4}.Log()
		for _, object := range append(want, "c/store", "c/signs/1-a-b", "c/deleted/0/"+late.Log(), rigPrefix+pending.Log(), rigPrefix+abandoned.Log(), forgotten) {
			v.must(v.store.Put(t.Context(), object, nil))
		}
		v.store.set("a", func(_ context.Context, _, name string, do func() error) error {
			if name == forgotten { // it was deleted after the listing
				return fs.ErrNotExist
			}
			return do()
		})
		current, calls := v.State, 0
		v.State = func(ctx context.Context, topicID string, index int32) (remote.History, error) {
			state, err := current(ctx, topicID, index)
			if calls++; calls <= 2 { // the uploads come after the first look at the partition
				return remote.History{}, err
			}
			state.Pending, state.Abandoned = pending, []remote.Abandoned{{Name: abandoned}}
			return state, err
		}
		v.wantUnnamed(want...)
	})
}

func TestVerifyReportsWhatIsStillNeeded(t *testing.T) {
	withVerification(t, func(t *testing.T, v *verification, s []remote.Segment) {
		state := v.p.Tier().History()
		state.Start, state.Local = s[1].Base+1, s[2].Base
		v.State = func(context.Context, string, int32) (remote.History, error) { return state, nil }
		for _, seg := range s[:3] {
			v.spoil(seg.Log(), nil)
		}
		var got []any
		v.must(v.Check(t.Context(), "t", 0, func(l Loss) error { got = append(got, l.First, l.Local); return nil }))
		prints(t, state.Start, false, state.Local, true, 2*(len(s)-1))(append(got, v.checked.Load())...)

		// An outage is remembered for a while, and only for its store.
		f := func(store string, fails bool, probes int) {
			t.Helper()
			v.store.set("a", nil)
			state.Store = store
			_, err := v.losses()
			prints(t, fails, probes)(err != nil, v.store.count("marker"))
		}
		f("b", true, verifyTries)
		f("b", true, 0)
		prints(t, true)(v.Unnamed(t.Context(), "", nil) != nil)
		time.Sleep(verifyOutage + 1)
		f("b", true, verifyTries)
		f("a", false, 3)
		state.Discarded = true
		f("b", false, 0)
	})
}

func TestVerifyResumesItsListing(t *testing.T) {
	withVerification(t, func(t *testing.T, v *verification, s []remote.Segment) {
		want := []string{rigPrefix + "copy/" + s[0].Log(), "c/t/1/" + s[0].Log(), "c/t/x/" + s[0].Log()}
		for _, object := range append(want, "c/other/0/"+s[0].Log()) {
			v.must(v.store.Put(t.Context(), object, nil))
		}
		v.State = func(_ context.Context, _ string, index int32) (remote.History, error) {
			return []remote.History{v.p.Tier().History(), {}}[index], nil
		}
		list := func() (got []string, err error) {
			err = v.Unnamed(t.Context(), "t", func(object string, _ int64) error { got = append(got, object); return nil })
			return got, err
		}
		v.store.set("a", only("get", outage))
		got, err := list()
		prints(t, "[]", true)(got, err != nil)
		v.store.set("a", only("range", func(context.Context, string, string, func() error) error { v.store.set("a", nil); return errOutage }))
		prints(t, want, nil)(list())
		prints(t, 1)(v.store.count("range"))
	})
}
