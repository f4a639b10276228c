package broker

import "github.com/raftsman/raftsman/internal/client/tagged"

// DescribeTiers implements backend.PartitionAdmin.
func (l localPartition) DescribeTiers() *tagged.PartitionTiers {
	s := l.p.Tier().Status()
	if !s.Tiered {
		return nil
	}
	return &tagged.PartitionTiers{LocalStart: s.LocalStart, RemoteEnd: s.RemoteEnd, TierSizes: tagged.TierSizes{
		LocalBytes: s.LocalBytes, RemoteBytes: s.RemoteBytes, LagBytes: s.LagBytes, LagSeconds: int64(s.Lag.Seconds()),
	}}
}

// DescribeTiers implements backend.PartitionAdmin.
func (openingPartition) DescribeTiers() *tagged.PartitionTiers { return nil }
