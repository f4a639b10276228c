package raftnet

import (
	"net"

	"golang.org/x/sys/unix"

	"github.com/raftsman/raftsman/internal/security/tlsnet"
)

// mostInFlight is what the largest default send buffer lets be in flight, whatever TCP's windows are.
const mostInFlight = 3 << 20

// loadOf returns the zero value for a connection that is closed or not TCP.
func loadOf(nc net.Conn) (load laneLoad) {
	tcp, ok := tlsnet.Raw(nc).(*net.TCPConn)
	if !ok {
		return load
	}
	socket, err := tcp.SyscallConn()
	if err != nil {
		return load
	}
	_ = socket.Control(func(fd uintptr) { // the next write reports a closed connection
		info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
		if err != nil {
			return
		}
		congestion := float64(info.Snd_cwnd) * float64(info.Snd_mss)
		paced := float64(info.Pacing_rate) * float64(info.Rtt) / 1e6
		load.unsent = int(info.Notsent_bytes)
		load.window = int(min(congestion, paced, mostInFlight))
		if info.Snd_wnd > 0 { // Linux reports it from 5.4 on
			load.window = min(load.window, int(info.Snd_wnd))
		}
	})
	return load
}
