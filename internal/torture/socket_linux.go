package torture

import (
	"bufio"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strings"
)

// canFindDialer says that dialerOf works on this system.
const canFindDialer = true

// dialerOf returns the key of the process that holds the other end of an accepted connection over
// IPv4 loopback. The kernel's tables change while they are read, so it may miss one that does.
func dialerOf(accepted net.Conn, pids map[int32]int) (key int32, found bool) {
	table, err := os.ReadFile("/proc/net/tcp")
	if err != nil {
		return 0, false
	}
	port := func(a net.Addr) string { return fmt.Sprintf(":%04X", a.(*net.TCPAddr).Port) }
	from, to := port(accepted.RemoteAddr()), port(accepted.LocalAddr())
	for line := range strings.Lines(string(table)) {
		if !strings.Contains(line, from) {
			continue
		}
		const local, remote, inode = 1, 2, 9
		f := strings.Fields(line)
		if len(f) <= inode || !strings.HasSuffix(f[local], from) || !strings.HasSuffix(f[remote], to) {
			continue
		}
		for key, pid := range pids {
			if hasOpen(pid, "socket:["+f[inode]+"]") {
				return key, true
			}
		}
	}
	return 0, false
}

// listensAt reports whether a process listens at the port of an IPv4 address.
func listensAt(pid int, addr string) bool {
	parsed, err := netip.ParseAddrPort(addr)
	if err != nil {
		return false
	}
	table, err := os.Open("/proc/net/tcp")
	if err != nil {
		return false
	}
	defer table.Close()
	port := fmt.Sprintf(":%04X", parsed.Port())
	for lines := bufio.NewScanner(table); lines.Scan(); {
		const local, state, inode, listening = 1, 3, 9, "0A"
		f := strings.Fields(lines.Text())
		if len(f) > inode && f[state] == listening && strings.HasSuffix(f[local], port) {
			return hasOpen(pid, "socket:["+f[inode]+"]")
		}
	}
	return false
}

func hasOpen(pid int, name string) bool {
	dir := fmt.Sprintf("/proc/%d/fd/", pid)
	files, _ := os.ReadDir(dir) // a process that has ended has none
	for _, f := range files {
		if link, _ := os.Readlink(dir + f.Name()); link == name {
			return true
		}
	}
	return false
}
