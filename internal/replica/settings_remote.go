package replica

import (
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/replica/partition"
)

// Kafka's values for a limit that follows another one.
const (
	asTotalRetention = -2 // of local.retention.*
	asLocalRetention = -1 // of remote.copy.lag.*
)

// applyRemoteConfig leaves negative values for remoteSettings to resolve.
func applyRemoteConfig(r *partition.RemoteSettings, name, value string) {
	n, duration := config.Number(value), millis(value)
	if n < 0 {
		duration = time.Duration(n)
	}
	switch name {
	case "local.retention.bytes":
		r.LocalBytes = n
	case "local.retention.ms":
		r.LocalTime = duration
	case "remote.copy.lag.bytes":
		r.LagBytes = n
	case "remote.copy.lag.ms":
		r.LagTime = duration
	case "remote.log.copy.disable":
		r.CopyDisable = config.Bool(value)
	}
}

// remoteSettings completes s.Remote. A view that may be outdated discards nothing. It still uploads and
// evicts, because neither loses a record.
func remoteSettings(v *cluster.View, t cluster.Topic, s partition.Settings, doubtful bool) partition.RemoteSettings {
	if !v.IsTiered(t) {
		return partition.RemoteSettings{Epoch: t.TieringEpoch, Discard: config.DiscardsRemote(t.Config) && v.Source == cluster.SourceEtcd && !doubtful}
	}
	r := s.Remote
	r.Enable, r.Epoch = true, t.TieringEpoch
	if r.LocalTime == asTotalRetention {
		r.LocalTime = s.RetentionTime
	}
	if r.LocalBytes == asTotalRetention {
		r.LocalBytes = s.RetentionBytes
	}
	if r.LagTime == asLocalRetention {
		r.LagTime = r.LocalTime
	}
	if r.LagBytes == asLocalRetention {
		r.LagBytes = r.LocalBytes
	}
	return r
}
