package nodehealth

import (
	"io"
	"testing"

	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/raftnet"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

func TestDialsFailOnlyHere(t *testing.T) {
	f := func(want bool, impairedAt2 []int32, links ...raftnet.Link) {
		t.Helper()
		expect.That(ownDialsFail(1, links, map[int32]health.Condition{2: {Impaired: impairedAt2}}) != nil).Is(t, want)
	}
	two, three := raftnet.Link{Node: 2, DialErr: io.EOF}, raftnet.Link{Node: 3, DialErr: io.EOF}
	f(false, nil)
	f(false, nil, two)
	f(false, nil, two, raftnet.Link{Node: 3})
	f(true, nil, two, three)
	f(true, []int32{1}, two, three)     // it takes no connections either
	f(false, []int32{1, 3}, two, three) // all have the fault

	open := []raftnet.Link{{Node: 2}, {Node: 3}}
	f(false, []int32{1}, open...)
	complains := health.Condition{Impaired: []int32{1}}
	expect.That(ownDialsFail(1, open, map[int32]health.Condition{2: complains, 3: complains}) != nil).Is(t, true)
}
