package broker

import "github.com/raftsman/raftsman/internal/client/clientutil"

// DescribeTiers implements backend.PartitionAdmin.
func (l localPartition) DescribeTiers() *clientutil.PartitionTiers {
	s := l.p.Tier().Status()
	if !s.Tiered {
		return nil
	}
	return &clientutil.PartitionTiers{LocalStart: s.LocalStart, RemoteEnd: s.RemoteEnd, TierSizes: clientutil.TierSizes{
		LocalBytes: s.LocalBytes, RemoteBytes: s.RemoteBytes, LagBytes: s.LagBytes, LagSeconds: int64(s.Lag.Seconds()),
	}}
}

// DescribeTiers implements backend.PartitionAdmin.
func (openingPartition) DescribeTiers() *clientutil.PartitionTiers { return nil }
