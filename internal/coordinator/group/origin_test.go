package group

import (
	"slices"
	"testing"
)

func expecting(req MirrorCommit, stored ...int64) MirrorCommit {
	req.Expected, req.Mark = stored, true
	return req
}

func removing(req MirrorCommit, stored ...int64) MirrorCommit {
	req.Remove = true
	return expecting(req, stored...)
}

// replaceable loads the log in a generation, and checks all positions.
func (r *rig) replaceable(generation int64, want bool) {
	r.Helper()
	r.cfg.Generation = func(string) int64 { return generation }
	r.reload()
	if all := r.m.Positions(); len(all) == 0 || slices.ContainsFunc(all, func(p Position) bool { return p.Replaceable != want }) {
		r.Fatalf("positions %+v", all)
	}
}

func TestMirrorReplacesOffsets(t *testing.T) {
	r := newRig(t, ConsumerConfig{})
	r.send(commitBy(8, "", -1, "a0")) // offset 7
	r.replaceable(0, false)
	r.replaceable(1, true)
	r.send(commitBy(8, "", -1, "a0"))
	r.replaceable(1, false)
	r.mirrors(removing(mirrored("", -1), 7), "had [7]", 0)
	r.mirrors(expecting(mirrored("", 3), 7), "had [7]", 1)
	r.mirrors(expecting(mirrored("", 3), 7), "had [3]", 0)
	for _, delayed := range []MirrorCommit{expecting(mirrored("", 9), 7), expecting(mirrored("", 1), 7), removing(mirrored("", -1), 7)} {
		r.mirrors(delayed, "UNSTABLE_OFFSET_COMMIT", 0)
	}
	r.replaceable(0, true)
	r.mirrors(removing(mirrored("", -1), 3), "had [3]", 1)
	r.mirrors(mirrored("", -1), "had [-1]", 0)
}

func TestMirrorReplacesStartOffsets(t *testing.T) {
	r := newShareRig(t)
	starts := func(first, second int64) MirrorCommit {
		req := mirrored("", first, second)
		req.Share, req.Topics[0].Topic, req.Topics[0].TopicID = true, "b", [16]byte{'b'}
		return req
	}
	r.send(resetTo("b0 b1", 7))
	r.replaceable(1, true)
	r.joins("x", "[b0 b1]")
	r.want(expecting(starts(3, 8), 7, 7), "in use")
	r.leaves("x")
	r.replaceable(1, false)
	r.want(removing(starts(-1, -1), 7, 7), "had [7 7]")
	r.want(expecting(starts(3, 8), 7, 7), "had [7 7]")
	r.want(expecting(starts(9, 9), 7, 7), "UNSTABLE_OFFSET_COMMIT")
	r.replaceable(1, true)
	r.offline = "b1"
	r.want(removing(starts(-1, -1), 3, -1), "COORDINATOR_NOT_AVAILABLE")
	r.starts("b0=3 b1=8")
	r.offline = ""
	r.want(removing(starts(-1, -1), 3, 8), "had [3 8]")
	r.starts("")
}
