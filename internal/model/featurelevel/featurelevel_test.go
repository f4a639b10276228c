package featurelevel

import (
	"slices"
	"strings"
	"testing"
)

func TestJudge(t *testing.T) {
	t.Parallel()
	const k = Known
	of := func(levels ...int) (nodes []Node) { // -1: away
		for i, l := range levels {
			nodes = append(nodes, Node{Node: int32(i + 1), Version: "v9", Level: max(l, 0), Away: l < 0})
		}
		return nodes
	}
	for name, c := range map[string]struct {
		cluster  int
		nodes    []Node
		force    bool
		possible int
		held     []string // nodes
	}{
		"no node":                       {k, nil, false, k, nil},
		"all are there":                 {k, of(k, k), false, k, nil},
		"all know more":                 {k, of(k+1, k+1), false, k + 1, nil},
		"one is old":                    {k, of(k+1, k, k+1), false, k, []string{"2"}},
		"all are ahead, unequally":      {k, of(k+2, k+1, k+2), false, k + 1, []string{"2"}},
		"one is away":                   {k, of(k+1, -1), false, k, []string{"2"}},
		"one is away, and nobody newer": {k, of(k, -1), false, k, nil},
		"one is away for good":          {k, of(k+1, -1), true, k + 1, nil},
		"one is away, one is old":       {k, of(-1, k, k+1), true, k, []string{"2"}},
		"all are away":                  {k, of(-1, -1), true, k, nil},
		"an old one that will not last": {k, of(k-1, k), false, k, []string{"1"}},
	} {
		r := Judge(c.cluster, c.nodes, c.force)
		var held []string
		for _, line := range r.HeldBack {
			held = append(held, strings.Fields(line)[1])
		}
		if r.Level != c.cluster || r.Possible != c.possible || !slices.Equal(held, c.held) {
			t.Errorf("%s: %+v, want %d, held back by %v", name, r, c.possible, c.held)
		}
	}
}

func TestCheck(t *testing.T) {
	t.Parallel()
	for l := range Known + 1 {
		if err := Check(l, ""); err != nil {
			t.Errorf("level %d: %v", l, err)
		}
	}
	err := Check(Known+1, "v9.8.7")
	if err == nil || !strings.Contains(err.Error(), "v9.8.7") {
		t.Errorf("a level that is too high: %v", err)
	}
}
