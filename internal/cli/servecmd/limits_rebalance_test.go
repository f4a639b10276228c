package servecmd

import "testing"

func TestRebalanceLimitsAdaptOnlyIfUnset(t *testing.T) {
	check := func(rate int64, moves int, file string, args ...string) {
		t.Helper()
		flags, _, err := settingsFor(t, file, args...)
		if err != nil {
			t.Fatal(err)
		}
		if c := flags.fitted(); c.RebalanceRate != rate || c.RebalanceMoves != moves {
			t.Errorf("rate %d and %d moves, want %d and %d", c.RebalanceRate, c.RebalanceMoves, rate, moves)
		}
	}
	check(0, 0, "")
	check(-1, 0, "", "--rebalance-rate=0")
	check(50<<20, 8, "", "--rebalance-rate=52428800", "--rebalance-moves=8")
	check(50<<20, 8, "rebalance-rate: 50MiB\nrebalance-moves: 8\n")
	t.Setenv("RAFTSMAN_REBALANCE_RATE", "50MiB")
	check(50<<20, 0, "")
}

func TestCompactionRateAdaptsOnlyIfUnset(t *testing.T) {
	for file, want := range map[string]int64{"": 0, "compaction-rate: 50MiB\n": 50 << 20, "compaction-rate: 0\n": -1} {
		flags, _, err := settingsFor(t, file)
		if err != nil {
			t.Fatal(err)
		}
		if got := flags.fitted().CompactionRate; got != want {
			t.Errorf("%q: CompactionRate is %d, want %d", file, got, want)
		}
	}
}

func TestDefaultOfShardsPerNodeIsOne(t *testing.T) {
	for file, want := range map[string]int{"": 1, "shards-per-node: 1\n": 1, "shards-per-node: 4\n": 4, "shards-per-node: 0\n": -1} {
		flags, _, err := settingsFor(t, file)
		if err != nil {
			t.Fatal(err)
		}
		if got := flags.fitted().ShardsPerNode; got != want {
			t.Errorf("%q: ShardsPerNode is %d, want %d", file, got, want)
		}
	}
}
