package assignor

// Range gives each subscriber of a topic one run of its partitions, in the order of the members.
// Topics with the same subscribers and number of partitions are therefore divided alike, which
// joins need. Previous assignments do not count.
func Range(g Group) [][]Partition {
	waiting := g.subscribers()
	next := make([]int32, len(g.Topics))
	all := make([][]Partition, len(g.Members))
	for i, m := range g.Members {
		for _, t := range g.Subscriptions[m.Subscription] {
			if left := g.Topics[t] - next[t]; left > 0 {
				for range (left + waiting[t] - 1) / waiting[t] {
					all[i] = append(all[i], Partition{t, next[t]})
					next[t]++
				}
			}
			waiting[t]--
		}
	}
	return all
}
