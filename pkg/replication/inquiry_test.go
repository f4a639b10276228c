package replication

import "testing"

func TestInquiryConcludes(t *testing.T) {
	three := []uint64{1, 2, 3}
	at := func(term, index uint64, voters ...uint64) testimony {
		return testimony{Term: term, LastTerm: term, LastIndex: index, Voters: voters}
	}
	isolated := at(2, 30, three...)
	isolated.Isolated = true
	type answers = map[uint64]testimony
	for name, c := range map[string]struct {
		q           inquiry
		index, term uint64 // 0: no conclusion
	}{
		"all answer":                     {inquiry{answers: answers{2: at(5, 20, three...), 3: at(4, 90, three...)}}, 20, 5},
		"one is silent":                  {inquiry{answers: answers{2: at(5, 20, three...)}}, 0, 0},
		"another one was rolled back":    {inquiry{answers: answers{2: at(5, 20, three...), 3: isolated}}, 0, 0},
		"and the loss is accepted":       {inquiry{answers: answers{2: at(5, 20, three...), 3: isolated}, lossy: true}, 20, 5 + TermGap},
		"accepted, and one is silent":    {inquiry{answers: answers{3: isolated}, lossy: true}, 0, 0},
		"a voter was added since":        {inquiry{answers: answers{2: at(5, 20, 1, 2, 4), 3: at(4, 15, three...)}}, 0, 0},
		"and it answers":                 {inquiry{answers: answers{2: at(5, 20, 1, 2, 4), 4: at(6, 21, 1, 2, 4)}}, 21, 6},
		"one of two voters":              {inquiry{own: at(2, 10, 1, 2), answers: answers{2: at(5, 20, 1, 2)}}, 20, 5},
		"a removed third is silent":      {inquiry{answers: answers{2: at(5, 20, 1, 2)}}, 0, 0},
		"a removed third answers":        {inquiry{answers: answers{2: at(5, 20, 1, 2), 3: isolated}}, 20, 5},
		"a replaced voter is silent":     {inquiry{own: at(2, 10, 1, 3), answers: answers{2: at(5, 20, 1, 2)}}, 20, 5},
		"accepted, but nothing is lost":  {inquiry{answers: answers{2: at(5, 20, three...), 3: at(5, 20, three...)}, lossy: true}, 20, 5},
		"left alone by a longer log":     {inquiry{answers: answers{2: at(5, 20, 1)}, target: []uint64{1}, bounded: true}, 0, 0},
		"alone, and not in the target":   {inquiry{own: at(2, 10, 1), bounded: true}, 0, 0},
		"the only voter":                 {inquiry{own: at(2, 10, 1), target: []uint64{1}, bounded: true}, 10, 2 + TermGap},
		"which may have got company":     {inquiry{own: at(2, 10, 1), target: []uint64{1}}, 0, 0},
		"which has, and that one silent": {inquiry{own: at(2, 10, 1), target: []uint64{1, 2}, bounded: true}, 0, 0},
	} {
		if c.q.self = 1; c.q.own.Voters == nil {
			c.q.own = at(2, 10, three...)
		}
		if f, term, ok := c.q.conclude(); ok != (c.index != 0) || ok && (f.end.index != c.index || term != c.term) {
			t.Errorf("%s: floor %+v, term %d, %t", name, f, term, ok)
		}
	}
}
