package share

import (
	"encoding/base64"
	"encoding/json"
	"math/bits"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
)

func dropOf(keep int, offsets ...int64) Change {
	c := Change{Op: Update, Start: Unset, Drop: true, Keep: keep, Ranges: RangesOf(offsets)}
	for i := range c.Ranges {
		c.Ranges[i].Status = Exhausted
	}
	return c
}

func offsetsOf(set uint64) (offsets []int64) {
	for ; set != 0; set &= set - 1 {
		offsets = append(offsets, int64(bits.TrailingZeros64(set)))
	}
	return offsets
}

func bitsOf(rs Ranges) (set uint64) {
	for _, r := range rs {
		set |= (1<<r.End - 1) &^ (1<<r.First - 1)
	}
	return set
}

func FuzzSets(f *testing.F) {
	f.Add(uint64(0b1110_0111), uint64(0b0111_1101))
	f.Add(uint64(0b0101), uint64(0b1000))
	f.Add(uint64(0), uint64(1))
	f.Fuzz(func(t *testing.T, a, b uint64) {
		x, y := RangesOf(offsetsOf(a)), RangesOf(offsetsOf(b))
		check := func(name string, got Ranges, want uint64) {
			if !slices.Equal(got, RangesOf(offsetsOf(want))) || got.Count() != int64(bits.OnesCount64(want)) {
				t.Errorf("%v %s %v is %v", x, name, y, got)
			}
		}
		check("and", x.And(y), a&b)
		check("without", x.Without(y), a&^b)
		check("or", x.or(y), a|b)
	})
}

// TestDroppedFollowsAModel runs random histories of 64 offsets, through the encodings of entries and manifests.
// With room, the list is exact. Without, it covers every dropped job, and Jobs has no other.
func TestDroppedFollowsAModel(t *testing.T) {
	for seed := range uint64(400) {
		rnd := rand.New(rand.NewPCG(seed, 0))
		keep := []int{MaxDropped, 1, 3}[seed%3]
		s := State{Groups: []*Group{{}}}
		var done, dropped uint64
		var logStart int64
		apply := func(c Change) {
			if c.Epoch == (Epoch{}) {
				c.Epoch = s.Groups[0].Epoch
			}
			c, _, err := DecodeChange(c.Append(nil))
			if err == nil {
				err = s.Apply(c, logStart, 1)
			}
			if err != nil {
				t.Fatal(seed, err)
			}
		}
		for step := range uint64(40) {
			g, some := s.Groups[0], rnd.Uint64()&rnd.Uint64()
			removed := uint64(1)<<logStart - 1
			switch rnd.IntN(8) {
			case 0, 1, 2:
				apply(dropOf(keep, offsetsOf(some)...))
				dropped |= some &^ done
				done |= some
			case 3:
				apply(dropOf(keep, offsetsOf(some)...).Uncounted())
				done |= some
			case 4:
				apply(redriveOf(g.Redrives.Count+1, offsetsOf(some&^removed)...))
				dropped &^= some
				done &^= some &^ removed
			case 5:
				logStart += rnd.Int64N(2)
				s.Remove(logStart, 1)
				s.Trim(logStart)
				dropped &^= 1<<logStart - 1
				done |= 1<<logStart - 1
			case 6: // to an offset, or to none and then to that of the first fetch
				start := max(rnd.Int64N(64), logStart)
				apply(Change{Op: Reset, Epoch: Epoch{Term: step + 1}, Start: []int64{start, Unset}[step%2]})
				apply(Change{Op: Update, Start: start})
				done = 1<<start - 1
				dropped &= done
			case 7: // a restore
				c := Change{Op: Reset, Epoch: Epoch{Term: step + 1}, Start: g.Start}
				g.Finished().Into(&c)
				s = State{}
				apply(c)
				if got := s.Groups[0].Finished(); got != g.Finished() || got != got.From(g.Start, logStart).Finished() {
					t.Fatalf("seed %d: the copy of %v is %v", seed, g, s.Groups[0])
				}
			}
			stored, _ := json.Marshal(s)
			s = State{}
			if err := json.Unmarshal(stored, &s); err != nil {
				t.Fatal(err)
			}
			got := s.Groups[0].Dropped
			covers := dropped&^bitsOf(got.All()) == 0 && bitsOf(got.Jobs)&^dropped == 0 && !got.hasBelow(logStart)
			if !covers || keep == MaxDropped && len(got.Mixed) > 0 || bitsOf(s.Groups[0].passed()) != done {
				t.Fatalf("seed %d, step %d: %v with %+v, want %v", seed, step, s.Groups[0], got, offsetsOf(dropped))
			}
		}
	}
}

func TestDroppedIsBounded(t *testing.T) {
	var offsets []int64
	for i := range int64(MaxDropped + 1) {
		offsets = append(offsets, 2*i)
	}
	g := new(Group).updated(dropOf(MaxDropped, offsets...), 0, 1)
	if d := g.Dropped; d.Len() != MaxDropped || !slices.Equal(d.Mixed, Ranges{{End: 3}}) || d.Jobs[0].First != 4 {
		t.Errorf("%d ranges, of which %v are mixed", d.Len(), d.Mixed)
	}
	g = g.With(1e6, nil)
	room := 0
	for want, set := range map[int]Finished{maxCopiedDropped: g.Finished(), MinDropped: g.Finished().Within(&room, g.Start)} {
		if d := set.From(0, 0).Dropped; d.Len() != want || len(RangesOf(offsets).Without(d.All())) > 0 {
			t.Errorf("a copy has %d ranges, want %d that cover all jobs", d.Len(), want)
		}
	}
	if g := new(Group).updated(dropOf(0, 1), 0, 1); !g.Dropped.IsZero() || g.Lost.Dropped.Records != 1 {
		t.Errorf("without Keep: %v", g)
	}
}

func TestOlderProgramsFindTheMarksBeforeDroppedJobs(t *testing.T) {
	marks := []uint64{7, 9}
	set := newFinished(below(5), marks, Dropped{Jobs: RangesOf([]int64{2})})
	_, text, _ := strings.Cut(string(set), ".")
	b, err := base64.StdEncoding.DecodeString(text)
	d := decoder{rest: b}
	if got := d.marks(); err != nil || !reflect.DeepEqual(got, marks) || set.WithoutDropped() != newFinished(below(5), marks, Dropped{}) {
		t.Errorf("%q has %v: %v", set, got, err)
	}
}
