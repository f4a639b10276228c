package kafka

import (
	"fmt"
	"time"

	"github.com/raftsman/raftsman/internal/limits/budget"
)

// Limits bound what clients can make the server hold. Zero means the default.
type Limits struct {
	MaxConnections     int           // of all listeners; default 10,000
	MaxRequestBytes    int           // of a Produce frame; default 100 MiB
	MaxControlBytes    int           // of any other frame; default 8 MiB
	MaxPendingRequests int           // of a connection, read and not yet answered; default 512
	MaxPendingBytes    int           // of a connection, requests and ready responses; default 64 MiB
	MaxRequestMemory   int64         // of all connections: requests in flight; default 512 MiB
	MaxResponseMemory  int64         // of all connections: responses not yet written; default 512 MiB
	MaxMessageBytes    int           // of a batch, unless the topic says otherwise; default 1,048,588
	MaxFetchBytes      int           // of a Fetch response, whatever the client asks for; default 55 MiB
	MaxFetchSessions   int           // of all clients; default 1000
	MaxSessionMemory   int64         // what fetch sessions keep, of all clients, and again for share sessions; default 64 MiB
	ProduceTimeout     time.Duration // when the client gives none; default 30 s
	IdleTimeout        time.Duration // between requests; default 10 min
	StallTimeout       time.Duration // for the next MiB of a request or 4 MiB of a response; default 1 min
	ContendedTimeout   time.Duration // that a client may send or read nothing while others wait for its memory; default 5 s
	CreateWait         time.Duration // that CreateTopics and CreatePartitions wait for leaders of what they created; default 5 s
	MetadataWait       time.Duration // that Metadata and FindCoordinator wait for a topic that is being created, and for its first leaders; default 3 s
	LeaderWait         time.Duration // that Metadata waits for an election under way; default 1 s
	ElectionWait       time.Duration // that Fetch and what else a leader answers wait for an election of the partition; default 500 ms
	LoginTimeout       time.Duration // from connecting until the client has logged in; default 10 s
	CloseTimeout       time.Duration // that Close waits for pending requests; default 5 s

	// Connections bounds the memory of connections, of all servers that share it. Nil: no limit.
	Connections *budget.Budget
}

func (l *Limits) setDefaults() {
	orInt := func(p *int, d int) {
		if *p == 0 {
			*p = d
		}
	}
	orTime := func(p *time.Duration, d time.Duration) {
		if *p == 0 {
			*p = d
		}
	}
	orInt(&l.MaxConnections, 10_000)
	orInt(&l.MaxRequestBytes, 100<<20)
	orInt(&l.MaxControlBytes, 8<<20)
	orInt(&l.MaxPendingRequests, 512)
	orInt(&l.MaxPendingBytes, 64<<20)
	if l.MaxRequestMemory == 0 {
		l.MaxRequestMemory = 512 << 20
	}
	if l.MaxResponseMemory == 0 {
		l.MaxResponseMemory = 512 << 20
	}
	orInt(&l.MaxMessageBytes, 1_048_588)
	orInt(&l.MaxFetchBytes, 55<<20)
	orInt(&l.MaxFetchSessions, 1000)
	if l.MaxSessionMemory == 0 {
		l.MaxSessionMemory = 64 << 20
	}
	orTime(&l.ProduceTimeout, 30*time.Second)
	orTime(&l.IdleTimeout, 10*time.Minute)
	orTime(&l.StallTimeout, time.Minute)
	orTime(&l.ContendedTimeout, 5*time.Second)
	orTime(&l.CreateWait, 5*time.Second)
	orTime(&l.MetadataWait, 3*time.Second)
	orTime(&l.LeaderWait, time.Second)
	orTime(&l.ElectionWait, 500*time.Millisecond)
	orTime(&l.LoginTimeout, 10*time.Second)
	orTime(&l.CloseTimeout, 5*time.Second)
}

// holdGrace is how long a request or response keeps its memory, whoever needs it.
func (l *Limits) holdGrace() time.Duration { return l.ContendedTimeout / 10 }

func (l *Limits) validate() error {
	for _, v := range []struct {
		name string
		have int64
		most int64
	}{
		{"MaxConnections", int64(l.MaxConnections), 1 << 30},
		{"MaxRequestBytes", int64(l.MaxRequestBytes), 1 << 30},
		{"MaxControlBytes", int64(l.MaxControlBytes), 1 << 30},
		{"MaxPendingRequests", int64(l.MaxPendingRequests), 1 << 20},
		{"MaxPendingBytes", int64(l.MaxPendingBytes), 1 << 40},
		{"MaxRequestMemory", l.MaxRequestMemory, 1 << 50},
		{"MaxResponseMemory", l.MaxResponseMemory, 1 << 50},
		{"MaxMessageBytes", int64(l.MaxMessageBytes), 1 << 30},
		{"MaxFetchBytes", int64(l.MaxFetchBytes), 1 << 30},
		{"MaxFetchSessions", int64(l.MaxFetchSessions), 1 << 20},
		{"MaxSessionMemory", l.MaxSessionMemory, 1 << 50},
		{"ProduceTimeout", int64(l.ProduceTimeout), 1 << 62},
		{"IdleTimeout", int64(l.IdleTimeout), 1 << 62},
		{"StallTimeout", int64(l.StallTimeout), 1 << 62},
		{"ContendedTimeout", int64(l.ContendedTimeout), 1 << 62},
		{"CreateWait", int64(l.CreateWait), 1 << 62},
		{"MetadataWait", int64(l.MetadataWait), 1 << 62},
		{"LeaderWait", int64(l.LeaderWait), 1 << 62},
		{"ElectionWait", int64(l.ElectionWait), 1 << 62},
		{"LoginTimeout", int64(l.LoginTimeout), 1 << 62},
		{"CloseTimeout", int64(l.CloseTimeout), 1 << 62},
	} {
		if v.have < 1 || v.have > v.most {
			return fmt.Errorf("kafka limit %s is %d, must be 1 to %d", v.name, v.have, v.most)
		}
	}
	return nil
}
