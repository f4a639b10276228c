package assignor

import "slices"

// Share divides partitions, numbered from 0, among members of a share group that have one subscription.
// Each partition gets ⌈members / partitions⌉ members, so no member is idle. previous has each member's
// distinct partitions, which it keeps as far as balance allows. The lists in the result ascend.
func Share(partitions int, previous [][]int) [][]int {
	members := len(previous)
	next := make([][]int, members)
	if partitions == 0 || members == 0 {
		return next
	}
	copies := (members + partitions - 1) / partitions
	least, extra := copies*partitions/members, copies*partitions%members
	holders := make([]int, partitions)
	holds := func(m, p int) bool { return holders[p] > 0 && slices.Contains(next[m], p) }
	give := func(m, p int) {
		next[m] = append(next[m], p)
		holders[p]++
	}
	keep := func(m, most int) {
		for _, p := range previous[m] {
			if len(next[m]) < most && holders[p] < copies && !holds(m, p) {
				give(m, p)
			}
		}
	}
	for m := range members {
		keep(m, least)
	}
	for m := 0; m < members && extra > 0; m++ {
		if keep(m, least+1); len(next[m]) > least {
			extra--
		}
	}
	for p := range partitions {
		for holders[p] < copies {
			best := -1
			for m := range members {
				if (best < 0 || len(next[m]) < len(next[best])) && !holds(m, p) {
					best = m
				}
			}
			give(best, p)
		}
	}
	for _, list := range next {
		slices.Sort(list)
	}
	return next
}
