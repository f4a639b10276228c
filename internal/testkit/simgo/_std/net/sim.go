package net

import (
	"context"
	"internal/stringslite"
	"runtime"
	"syscall"
	"time"
)

var (
	simDial   func(ctx context.Context, from IP, addr string) (Conn, error)
	simListen func(network, addr string) (Listener, error)
	// simOptions is a real socket that is never connected. It receives the options of all simulated ones.
	simOptions int
)

// Simulate replaces the kernel's TCP for the whole process. Callers of Dial and Listen still get a TCPConn
// and a TCPListener, which etcd insists on. It is a method so that code can look for it at run time.
func (Dialer) Simulate(dial func(context.Context, IP, string) (Conn, error), listen func(string, string) (Listener, error)) (err error) {
	simDial, simListen = dial, listen
	simOptions, err = sysSocket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	return err
}

type simConn interface {
	Conn
	CloseWrite() error
	SetLinger(seconds int) error
}

type simListener interface {
	Listener
	SetDeadline(time.Time) error
}

// simFD has either a connection or a listener.
type simFD struct {
	conn     simConn
	listener simListener
}

func simSocket(ctx context.Context, network string, laddr, raddr sockaddr) (*netFD, error) {
	switch tcp := network == "tcp" || network == "tcp4" || network == "tcp6"; {
	case tcp && raddr != nil:
		from := IPv4(127, 0, 0, 1)
		if local, _ := laddr.(*TCPAddr); !local.isWildcard() {
			from = local.IP
		}
		return simConnected(simDial(ctx, from, raddr.String()))
	case tcp:
		ln, err := simListen(network, laddr.String())
		if err != nil {
			return nil, simCause(err)
		}
		return (&simFD{listener: ln.(simListener)}).open(ln.Addr(), nil)
	}
	if to, _ := raddr.(*UDPAddr); to == nil || to.Port != 53 { // a simulation has no name server
		runtime.SimRefuse()
	}
	return nil, syscall.ENETUNREACH
}

func simConnected(c Conn, err error) (*netFD, error) {
	if err != nil {
		return nil, simCause(err)
	}
	return (&simFD{conn: c.(simConn)}).open(c.LocalAddr(), c.RemoteAddr())
}

func (s *simFD) open(laddr, raddr Addr) (*netFD, error) {
	fd := &netFD{family: syscall.AF_INET, sotype: syscall.SOCK_STREAM, net: "tcp", sim: s, laddr: laddr, raddr: raddr}
	fd.pfd.Sysfd, fd.pfd.IsStream, fd.pfd.ZeroReadIsEOF = simOptions, true, true
	return fd, nil
}

// simReadsDescriptor reports whether the caller of SyscallConn is gRPC's reader, which would bypass the simulated
// socket. It uses Read if it is refused. Other callers only set options, and some cannot do without.
func simReadsDescriptor() bool {
	_, file, _, _ := runtime.Caller(2)
	return stringslite.HasSuffix(file, "/readyreader/ready_reader.go")
}

// simCause removes an OpError, because the caller adds its own.
func simCause(err error) error {
	if op, ok := err.(*OpError); ok {
		return mapErr(op.Err)
	}
	return err
}

func (s *simFD) accept() (*netFD, error) { return simConnected(s.listener.Accept()) }

func (s *simFD) Read(p []byte) (int, error) {
	n, err := s.conn.Read(p)
	return n, simCause(err)
}

func (s *simFD) Write(p []byte) (int, error) {
	n, err := s.conn.Write(p)
	return n, simCause(err)
}

// writeBuffers writes once, so that no other writer gets in between.
func (s *simFD) writeBuffers(v *Buffers) (int64, error) {
	var joined []byte
	for _, b := range *v {
		joined = append(joined, b...)
	}
	n, err := s.Write(joined)
	v.consume(int64(n))
	return int64(n), err
}

func (s *simFD) shutdown(how int) error {
	if how != syscall.SHUT_WR {
		runtime.SimRefuse()
	}
	return simCause(s.conn.CloseWrite())
}

func (s *simFD) Close() error {
	if s.listener != nil {
		return simCause(s.listener.Close())
	}
	return simCause(s.conn.Close())
}

func (s *simFD) SetDeadline(t time.Time) error {
	if s.listener != nil {
		return simCause(s.listener.SetDeadline(t))
	}
	return simCause(s.conn.SetDeadline(t))
}

func (s *simFD) SetReadDeadline(t time.Time) error  { return simCause(s.conn.SetReadDeadline(t)) }
func (s *simFD) SetWriteDeadline(t time.Time) error { return simCause(s.conn.SetWriteDeadline(t)) }
