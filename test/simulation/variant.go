//go:build simulation

package simulation

import (
	"hash/fnv"
	"math/rand/v2"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftsman/raftsman/pkg/node"
)

// variant is what a seed chooses for a whole run. Extreme settings make rare paths common, and with
// few kinds of faults each kind meets itself and the others more often.
type variant struct {
	seed uint64

	FaultPercent   int // of the kinds of faults and of the operator's actions
	SegmentBytes   int64
	WALFiles       int64
	ShardsPerNode  int
	Moves          int // at a time
	UpkeepInterval time.Duration
	ScrubPause     time.Duration
	LeaderReturn   time.Duration
	SmallBudgets   bool
	WALMaxAge      time.Duration
}

// newVariant gives every fourth seed, the default among them, all faults and moderate settings.
func newVariant(seed uint64) variant {
	if seed%4 == 1 {
		return variant{seed: seed, FaultPercent: 100, SegmentBytes: segmentBytes, WALFiles: walSizeLimit / walFileSize, ShardsPerNode: 1, LeaderReturn: -1, WALMaxAge: 5 * time.Minute}
	}
	rnd := rand.New(rand.NewPCG(seed, 1<<34))
	return variant{
		seed:           seed,
		FaultPercent:   oneOf(rnd, 100, 50, 25),
		SegmentBytes:   oneOf[int64](rnd, segmentBytes, 16<<10, 1<<20),
		WALFiles:       oneOf[int64](rnd, walSizeLimit/walFileSize, 8),
		ShardsPerNode:  oneOf(rnd, 1, 1, 1, 2, -1),
		Moves:          oneOf(rnd, 0, 1),
		UpkeepInterval: oneOf(rnd, 0, time.Second),
		ScrubPause:     oneOf(rnd, 0, 15*time.Second),
		LeaderReturn:   oneOf(rnd, -1, -1, 10*time.Second),
		SmallBudgets:   oneOf(rnd, false, true),
		WALMaxAge:      oneOf(rnd, 0, time.Minute),
	}
}

func oneOf[T any](rnd *rand.Rand, values ...T) T { return values[rnd.IntN(len(values))] }

func (v variant) apply(cfg *node.Config) {
	cfg.SegmentBytes, cfg.WAL.SizeLimit = v.SegmentBytes, v.WALFiles*cfg.WAL.FileSize
	cfg.ShardsPerNode, cfg.RebalanceMoves, cfg.CatchUpConcurrency = v.ShardsPerNode, v.Moves, v.Moves
	cfg.UpkeepInterval, cfg.ScrubPause, cfg.LeaderReturnDelay = v.UpkeepInterval, v.ScrubPause, v.LeaderReturn
	cfg.WALMaxAge = v.WALMaxAge
	if v.SmallBudgets {
		cfg.MemoryLimit = 256 << 20
		for _, limit := range []*int64{
			&cfg.CatchUpRate, &cfg.CompactionRate, &cfg.RebalanceRate, &cfg.CompactionMemory, &cfg.KafkaMaxRequestMemory,
			&cfg.KafkaMaxResponseMemory, &cfg.MaxGroupMemory, &cfg.MaxTransactionMemory, &cfg.MaxProducerMemory, &cfg.MaxShareMemory,
		} {
			*limit = 1 << 20 // the lowest value
		}
	}
}

// economize is for runs with many nodes, which cost enough without gateways, the console's history of metrics,
// and constant maintenance.
func economize(cfg *node.Config) {
	cfg.KafkaGatewayAddr = ""
	cfg.Registerer = struct{ prometheus.Registerer }{cfg.Registerer}
	cfg.Groups.TopicPartitions = 2
	cfg.UpkeepInterval = 0
}

// omits reports whether the run leaves out a kind of fault or action.
func (v variant) omits(fault string) bool {
	name := fnv.New64a()
	name.Write([]byte(fault))
	return rand.New(rand.NewPCG(v.seed, name.Sum64())).IntN(100) >= v.FaultPercent
}
