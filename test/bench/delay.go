package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// linkMTU keeps the number of packets low, because each passes through this process.
const linkMTU = 65000

// A longLink is a TUN device that returns each packet after a delay, with its addresses swapped. So its far
// address leads to the ports of 127.0.0.1, and TCP itself sees the delay. A proxy would acknowledge at once,
// and hide the limit of TCP's window. The link's CPU time counts as the client's.
type longLink struct {
	device *os.File
	far    netip.Addr
	wg     sync.WaitGroup
}

// behindDelay returns an address that leads to a local port with a delay in each direction, until the processes stop.
func (ps *processes) behindDelay(port int, delay time.Duration) (string, error) {
	if ps.link == nil {
		link, err := openLongLink(delay)
		if err != nil {
			return "", fmt.Errorf("-node-delay needs root, /dev/net/tun and the program ip: %w", err)
		}
		ps.link = link
		ps.closers = append(ps.closers, link.close)
	}
	return netip.AddrPortFrom(ps.link.far, uint16(port)).String(), nil
}

func openLongLink(delay time.Duration) (*longLink, error) {
	device, err := openTUN()
	if err != nil {
		return nil, err
	}
	far, err := routeThrough(device.Name())
	if err != nil {
		return nil, errors.Join(err, device.Close())
	}
	l := &longLink{device: device, far: far}
	l.wg.Go(func() { returnLate(device, delay) })
	return l, nil
}

// openTUN creates a device that disappears, with its route, when the file is closed.
func openTUN() (*os.File, error) {
	request, err := unix.NewIfreq("bench%d")
	if err != nil {
		return nil, err
	}
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	if err := unix.IoctlIfreq(fd, unix.TUNSETIFF, request); err != nil {
		return nil, errors.Join(err, unix.Close(fd))
	}
	return os.NewFile(uintptr(fd), request.Name()), nil
}

// routeThrough routes a loopback address to a device. Nodes then need no listener beyond loopback.
func routeThrough(device string) (far netip.Addr, err error) {
	link, err := net.InterfaceByName(device)
	if err != nil {
		return far, err
	}
	far = netip.AddrFrom4([4]byte{127, 213, byte(link.Index >> 8), byte(link.Index)})
	if err := os.WriteFile("/proc/sys/net/ipv4/conf/"+device+"/route_localnet", []byte("1"), 0); err != nil {
		return far, err
	}
	ip := exec.CommandContext(context.Background(), "ip", "-batch", "-")
	ip.Stdin = strings.NewReader(fmt.Sprintf("link set %[1]s mtu %[2]d txqueuelen 10000 up\nroute add %[3]s dev %[1]s src 127.0.0.1 table local\n", device, linkMTU, far))
	if said, err := ip.CombinedOutput(); err != nil {
		return far, fmt.Errorf("%w: %s", err, said)
	}
	return far, nil
}

func (l *longLink) close() {
	l.device.Close()
	l.wg.Wait()
}

// A packet is on its way through a longLink.
type packet struct {
	buffer [linkMTU]byte
	size   int
	due    time.Time
}

// returnLate delays each packet from its own arrival, so that the delay does not limit the rate. It returns
// when the device is closed.
func returnLate(device io.ReadWriter, delay time.Duration) {
	packets := sync.Pool{New: func() any { return new(packet) }}
	travelling := make(chan *packet, 16<<10)
	var writer sync.WaitGroup
	defer writer.Wait()
	defer close(travelling)
	writer.Go(func() {
		for p := range travelling {
			time.Sleep(time.Until(p.due))
			_, _ = device.Write(p.buffer[:p.size]) // links may lose packets
			packets.Put(p)
		}
	})
	for {
		p := packets.Get().(*packet)
		size, err := device.Read(p.buffer[:])
		if err != nil {
			return
		}
		if version := p.buffer[0] >> 4; version != 4 {
			continue
		}
		swapAddresses(p.buffer[:])
		p.size = size
		p.due = time.Now().Add(delay)
		travelling <- p
	}
}

// swapAddresses exchanges the source and the destination of an IPv4 packet. That changes no checksum.
func swapAddresses(packet []byte) {
	source := [4]byte(packet[12:16])
	copy(packet[12:16], packet[16:20])
	copy(packet[16:20], source[:])
}

// withSlowFsync returns a command that runs another with the same process id, and adds a delay to each of its syncs.
func withSlowFsync(args []string, delay time.Duration) []string {
	const calls = "fdatasync,fsync,syncfs"
	inject := fmt.Sprintf("--inject=%s:delay_exit=%d", calls, delay.Microseconds())
	return append([]string{"strace", "--daemonize", "--follow-forks", "--seccomp-bpf", "--output=/dev/null", "--trace=" + calls, inject}, args...)
}
